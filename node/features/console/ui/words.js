/* The texts of the page in each language, and its formats of numbers and times. In a text {NAME} is a value, and
 * {ONE|OTHER} a word whose form depends on the value `count`. */

const words = {
    en: {
        cluster: "Cluster", keys: "Keys", watch: "Watch", language: "Language",
        login: "Log in", logout: "Log out", user: "User", password: "Password",
        loginFirst: "Authentication is enabled. Log in to see more.",
        connecting: "Connecting…", verdict_good: "Healthy", verdict_warning: "Needs attention", verdict_critical: "Needs immediate action",
        noLeader: "No leader", noResponse: "No response", critical: "Critical", warning: "Warning", info: "Note",
        healthyMembers: "{healthy} of {count} {member|members} healthy.", healthyAndWitness: "{healthy} of {count} {member|members} healthy, with a witness.",
        survives: "The cluster can tolerate {count} {failure|failures}.", survivesNone: "The cluster will become unavailable if a member fails.", noWrites: "The cluster is not accepting writes.",
        lastBackup: "Last backup: {time} ago.",
        noLeaderHere: "This node is running, but cannot accept writes or logins until a majority of the members elects a leader.",
        noAnswer: "This node has not responded for {seconds} s. Check that it is running, and look at its log.",
        noSpace: "The database has reached its quota, so writes are rejected. Compact, defragment all members, then disarm the alarm.",
        waits_for_newer: "{name} is waiting for {names}, which has had newer data since {since} or earlier (at least {count} {entry|entries})",
        waits_for_newer_do: "Start {names}. If it is permanently lost, so are these writes; to continue without them, run this on the host of {name}:",
        no_majority: "Quorum is lost: {names} {is|are} not responding",
        no_majority_do: "Start {it|them}, or repair the network. If {it is|they are} permanently lost, run this on a remaining host:",
        no_leader: "A majority of the members is reachable, but the election has not finished",
        no_leader_do: "An election normally takes a few seconds. If this persists, start a member with `--log-level debug:raft`, which logs the reason for each vote.",
        corrupt: "The members have different data (alarm CORRUPT)",
        corrupt_do: "Reads and writes are rejected. Replace the member shown by `cofrectl alarm list`, then run:",
        no_space: "The database has reached its quota (alarm NOSPACE)",
        no_space_do: "Only reads and deletions are accepted. Delete keys or raise `--quota-backend-bytes`, then run `cofrectl reclaim`.",
        member_down: "{name} has not responded for {time}", member_down_do: "Start it. If it is permanently lost, run:",
        member_unready: "{name} is replacing its damaged store with a copy: {percent}%", member_unready_do: "It cannot serve clients until the copy is complete. Check its disk.",
        slow_disk: "The disk on {name} is slow: a sync takes {time}", slow_disk_do: "Check the disk and any other processes that use it.",
        slow_stall: "{name} stalled for {time} in the last minute", slow_stall_do: "Check its CPU and memory.",
        slow_network: "A round trip from the leader to {name} took {time} in the last minute", slow_network_do: "Check the network.",
        witness_unavailable: "{name} cannot use the witness: {error}", witness_unavailable_do: "Make the same storage reachable and writable on all hosts.",
        quota: "The database on {name} is using {percent}% of its {quota} quota{forecast}", fullIn: "; at {growth} per hour, it will be full in {time}",
        quota_do: "Writes are rejected once the quota is reached. Raise `--quota-backend-bytes`, or delete keys and run `cofrectl reclaim`, which deletes all history.",
        members: "Members", down: "Down", unhealthy: "Unhealthy", running: "Running", lastContact: "last contact", ago: "{time} ago", unknownTime: "an unknown time",
        quotas: "Highest quota usage", ofLimit: "{used} of {limit}", lastHour: "Last hour",
        load: "Load on this node", clients: "Clients", keyPrefixes: "Prefix", work: "Busy time", each: "Requests/s", traffic: "Traffic/s",
        leader: "Leader", follower: "Follower", learner: "Learner", unknown: "Status unknown",
        standby: "Standby", standbyBehind: "standby lag", standbyLag: "{count} {revision|revisions}, {time}", unknownLag: "unknown",
        healthyStandbys: "{healthy} of {count} {standby|standbys} healthy.",
        cutOff: "Standby cut off", cutOffHere: "This standby cannot reach a majority of the voters. The main site may still be accepting writes.",
        peerUrl: "peer URL", version: "version", revision: "revision", size: "database",
        inUse: "in use", lag: "lag", entries: "{count} {entry|entries}", changes: "leader changes",
        requests: "Requests/s", latency: "Linearizable read latency",
        sync: "Disk sync", lately: "Last 15 minutes", prefix: "Prefix", separator: "Separator", show: "Show", more: "More",
        nothing: "Nothing here.", keyCount: "{count} {key|keys}", value: "Value", text: "Text", json: "JSON", hex: "Hex",
        created: "created at revision", changed: "modified at revision", versions: "key version",
        lease: "lease", left: "{time} left", history: "History", older: "Older", deleted: "deleted",
        compacted: "Changes before revision {revision} have been compacted.", all: "All keys", start: "Start", pause: "Pause",
        resume: "Resume", paused: "Paused. No changes will be missed: the watch will resume from revision {revision}.",
        live: "Live.", reconnects: "The connection was lost; the watch will resume from revision {revision}.",
        wasCompacted: "The history before revision {revision} was compacted; the watch continues from there.",
        edit: "Edit", put: "Save", remove: "Delete", cancel: "Cancel", newKey: "New key", key: "Key",
        removeKey: "Delete the key {key}?", compact: "Compact", defragment: "Defragment",
        lead: "Make leader", compactAll: "Delete the history before revision {revision}? Older revisions will no longer be readable on any member.",
        defragmentOne: "Defragment {name}? It will respond more slowly until defragmentation finishes.",
        leadOne: "Transfer leadership to {name}?", overwrite: "This writes {key} on all members.",
        restore: "Restore this value", restoreKey: "This restores {key} to its value at revision {revision}.",
        changedMeanwhile: "The key has changed since you opened it, so nothing was saved. Open it again to see its new value.",
        keyExists: "The key {key} already exists, so nothing was saved. Open it to edit its value.",
        noKey: "The key {key} does not exist.", format: "Format", isJson: "Valid JSON", notJson: "Invalid JSON: {problem}",
        contains: "Contains", stop: "Stop", searched: "{count} {key|keys} scanned",
        deletedKeys: "Deleted keys", showAll: "Show all ({size})", tooLarge: "Valid JSON, but too large to format here",
        needsAll: "To view leases, you need read permission for all keys that are attached to a lease.",
        mayRead: "You have read access to:", mayReadNothing: "You do not have read access to any keys here.",
        leases: "Leases", locks: "Locks and elections", holder: "Holder", since: "Since", waiting: "Waiting", remaining: "Time left",
        sizes: "Sizes", space: "Size", prefixes: "Prefixes", singleKeys: "Individual keys",
        users: "Users", roles: "Roles", role: "Role", rights: "Permissions", everything: "everything",
        noAuth: "Authentication is not enabled, so anyone who can connect has full access.",
        READ: "read", WRITE: "write", READWRITE: "read and write",
        yaml: "YAML", empty: "empty", binary: "binary, {size}", ofQuota: "{size} of the {quota} quota", now: "now",
        copyValue: "Copy", copyName: "Copy name", copied: "Copied.", notCopied: "The browser does not allow copying.",
        download: "Download", upload: "Upload", file: "File", name: "Name", path: "Parent folders",
        newKeyIn: "New key in {folder}", uploadTo: "Upload a file as a new key in {folder}", uploadOne: "Upload a file as a new key",
        replace: "Replace with file", fileTooLarge: "The file is larger than {size}.",
        removeFolder: "Delete folder", removeKeys: "Delete {count} {key|keys} in {folder}?", andMore: "and {count} more",
        folderChanged: "The folder has changed since the preview, so nothing was deleted. Open the preview again.",
        denied: "You do not have permission to do this.", wrongLogin: "Incorrect user name or password.",
        requestTooLarge: "The request exceeds the node's size limit (--max-request-bytes).",
        unavailable: "The cluster did not respond in time.", unreachable: "The node is not responding.",
        isCompacted: "This revision has been compacted.",
    },
    pt: {
        cluster: "Cluster", keys: "Chaves", watch: "Observar", language: "Idioma",
        login: "Entrar", logout: "Sair", user: "Usuário", password: "Senha",
        loginFirst: "A autenticação está ativada. Entre para ver mais.",
        connecting: "Conectando…", verdict_good: "Saudável", verdict_warning: "Requer atenção", verdict_critical: "Requer ação imediata",
        noLeader: "Sem líder", noResponse: "Sem resposta", critical: "Crítico", warning: "Aviso", info: "Nota",
        healthyMembers: "{healthy} de {count} {membro saudável|membros saudáveis}.", healthyAndWitness: "{healthy} de {count} {membro saudável|membros saudáveis}, com uma testemunha.",
        survives: "O cluster tolera {count} {falha|falhas}.", survivesNone: "O cluster ficará indisponível se um membro falhar.", noWrites: "O cluster não aceita escritas.",
        lastBackup: "Último backup: há {time}.",
        noLeaderHere: "Este nó responde, mas não aceita escritas nem logins até que a maioria dos membros eleja um líder.",
        noAnswer: "Este nó não responde há {seconds} s. Veja se ele está em execução e leia o log.",
        noSpace: "O banco de dados atingiu a cota, e escritas são recusadas. Compacte, desfragmente todos os membros e desarme o alarme.",
        waits_for_newer: "{name} aguarda {names}, que tem dados mais novos desde {since} ou antes: pelo menos {count} {entrada|entradas}",
        waits_for_newer_do: "Inicie {names}. Se a perda for definitiva, essas escritas também se perdem; para continuar sem elas, execute no host de {name}:",
        no_majority: "O quórum foi perdido: {names} não {responde|respondem}",
        no_majority_do: "{Inicie-o|Inicie-os} ou conserte a rede. Se a perda for definitiva, execute em um host restante:",
        no_leader: "A maioria responde, mas a eleição não terminou",
        no_leader_do: "Uma eleição leva segundos. Se isso persistir, inicie um membro com `--log-level debug:raft`, que registra o motivo de cada voto.",
        corrupt: "Os membros têm dados diferentes (alarme CORRUPT)",
        corrupt_do: "Leituras e escritas são recusadas. Substitua o membro indicado por `cofrectl alarm list` e execute:",
        no_space: "O banco de dados atingiu a cota (alarme NOSPACE)",
        no_space_do: "Só leituras e exclusões são aceitas. Apague chaves ou aumente `--quota-backend-bytes` e execute `cofrectl reclaim`.",
        member_down: "{name} não responde há {time}", member_down_do: "Inicie-o. Se a perda for definitiva, execute:",
        member_unready: "{name} está substituindo o banco de dados danificado por uma cópia: {percent} %", member_unready_do: "Até terminar, não atende clientes. Verifique o disco.",
        slow_disk: "O disco de {name} está lento: uma sincronização leva {time}", slow_disk_do: "Verifique esse disco e o que mais o utiliza.",
        slow_stall: "{name} ficou parado por {time} no último minuto", slow_stall_do: "Verifique a CPU e a memória.",
        slow_network: "Uma ida e volta do líder a {name} levou {time} no último minuto", slow_network_do: "Verifique a rede.",
        witness_unavailable: "{name} não consegue usar a testemunha: {error}", witness_unavailable_do: "Torne o mesmo armazenamento acessível e gravável em todos os hosts.",
        quota: "O banco de dados de {name} ocupa {percent} % da cota de {quota}{forecast}", fullIn: "; a {growth} por hora, ficará cheio em {time}",
        quota_do: "Ao atingir a cota, escritas são recusadas. Aumente `--quota-backend-bytes`, ou apague chaves e execute `cofrectl reclaim`, que apaga todo o histórico.",
        members: "Membros", down: "Fora do ar", unhealthy: "Com problema", running: "Em execução", lastContact: "último contato", ago: "há {time}", unknownTime: "uma data desconhecida",
        quotas: "Maior uso de cotas", ofLimit: "{used} de {limit}", lastHour: "Última hora",
        load: "Carga deste nó", clients: "Clientes", keyPrefixes: "Prefixo", work: "Tempo ocupado", each: "Requisições/s", traffic: "Tráfego/s",
        leader: "Líder", follower: "Seguidor", learner: "Learner", unknown: "Estado desconhecido",
        standby: "Standby", standbyBehind: "atraso do standby", standbyLag: "{count} {revisão|revisões}, {time}", unknownLag: "desconhecido",
        healthyStandbys: "{healthy} de {count} {standby saudável|standbys saudáveis}.",
        cutOff: "Standby isolado", cutOffHere: "Este standby não alcança a maioria dos votantes. O site principal pode continuar aceitando escritas.",
        peerUrl: "URL entre membros", version: "versão", revision: "revisão", size: "banco de dados",
        inUse: "em uso", lag: "atraso", entries: "{count} {entrada|entradas}", changes: "trocas de líder",
        requests: "Requisições por segundo", latency: "Latência de leitura linearizável",
        sync: "Gravação no disco", lately: "Últimos 15 minutos", prefix: "Prefixo", separator: "Separador", show: "Mostrar", more: "Mais",
        nothing: "Nada aqui.", keyCount: "{count} {chave|chaves}", value: "Valor", text: "Texto", json: "JSON", hex: "Hex",
        created: "criada na revisão", changed: "alterada na revisão", versions: "versão da chave",
        lease: "lease", left: "expira em {time}", history: "Histórico", older: "Mais antigo", deleted: "apagada",
        compacted: "As alterações anteriores à revisão {revision} foram compactadas.", all: "Todas as chaves", start: "Iniciar", pause: "Pausar",
        resume: "Continuar", paused: "Em pausa. Nenhuma alteração se perde: o watch continua a partir da revisão {revision}.",
        live: "Ao vivo.", reconnects: "A conexão caiu; o watch continua a partir da revisão {revision}.",
        wasCompacted: "O histórico anterior à revisão {revision} foi compactado; o watch continua a partir dela.",
        edit: "Editar", put: "Salvar", remove: "Apagar", cancel: "Cancelar", newKey: "Nova chave", key: "Chave",
        removeKey: "Apagar a chave {key}?", compact: "Compactar", defragment: "Desfragmentar",
        lead: "Tornar líder", compactAll: "Apagar o histórico anterior à revisão {revision}? Depois disso, revisões mais antigas não poderão ser lidas em nenhum membro.",
        defragmentOne: "Desfragmentar {name}? Enquanto isso ele responde mais devagar.",
        leadOne: "Passar a liderança para {name}?", overwrite: "Grava {key} em todos os membros.",
        restore: "Restaurar este valor", restoreKey: "Grava em {key} o valor da revisão {revision}.",
        changedMeanwhile: "A chave foi alterada nesse meio-tempo, e nada foi gravado. Mostre-a de novo para ver o novo valor.",
        keyExists: "Já existe uma chave {key}, e nada foi gravado. Mostre-a para alterar o valor.",
        noKey: "A chave {key} não existe.", format: "Formatar", isJson: "JSON válido", notJson: "JSON inválido: {problem}",
        contains: "Contém", stop: "Parar", searched: "{count} {chave lida|chaves lidas}",
        deletedKeys: "Chaves apagadas", showAll: "Mostrar tudo ({size})",
        tooLarge: "JSON válido, grande demais para ser formatado aqui",
        needsAll: "Só vê os leases quem pode ler todas as chaves ligadas a eles.",
        mayRead: "Você pode ler:", mayReadNothing: "Você não pode ler nenhuma chave aqui.",
        leases: "Leases", locks: "Locks e eleições", holder: "Titular", since: "Desde", waiting: "Aguardando", remaining: "Tempo restante",
        sizes: "Tamanhos", space: "Tamanho", prefixes: "Prefixos", singleKeys: "Chaves individuais",
        users: "Usuários", roles: "Papéis", role: "Papel", rights: "Permissões", everything: "tudo",
        noAuth: "A autenticação não está ativada, então qualquer pessoa que se conecte tem acesso total.",
        READ: "ler", WRITE: "gravar", READWRITE: "ler e gravar",
        yaml: "YAML", empty: "vazio", binary: "binário, {size}", ofQuota: "{size} da cota de {quota}", now: "agora",
        copyValue: "Copiar", copyName: "Copiar nome", copied: "Copiado.", notCopied: "O navegador não permite copiar.",
        download: "Baixar", upload: "Enviar arquivo", file: "Arquivo", name: "Nome", path: "Pastas superiores",
        newKeyIn: "Nova chave em {folder}", uploadTo: "Enviar um arquivo como nova chave em {folder}", uploadOne: "Enviar um arquivo como nova chave",
        replace: "Substituir por arquivo", fileTooLarge: "O arquivo tem mais de {size}.",
        removeFolder: "Apagar pasta", removeKeys: "Apagar {count} {chave|chaves} em {folder}?", andMore: "e mais {count}",
        folderChanged: "A pasta foi alterada nesse meio-tempo, e nada foi apagado. Abra a prévia de novo.",
        denied: "Você não tem permissão para fazer isso.", wrongLogin: "Usuário ou senha incorretos.",
        requestTooLarge: "A requisição excede o limite de tamanho do nó (--max-request-bytes).",
        unavailable: "O cluster não respondeu a tempo.", unreachable: "O nó não responde.",
        isCompacted: "Essa revisão foi compactada.",
    },
};

export const languages = { en: "English", pt: "Português" };

let language = [localStorage.getItem("language"), ...navigator.languages.map((tag) => tag.slice(0, 2))]
    .find((tag) => Object.hasOwn(words, tag)) ?? "en";
document.documentElement.lang = language;

/* The choice also applies to later visits. */
export function use(tag) {
    language = document.documentElement.lang = tag;
    localStorage.setItem("language", tag);
}

export function current() {
    return language;
}

/* Returns a text with its values inserted: say("entries", { count: 3 }). Revisions are identifiers, and get no
 * separators. */
export function say(id, values = {}) {
    return words[language][id].replace(/\{([^{}|]+)(?:\|([^{}]+))?\}/g, (_, name, plural) => {
        if (plural) {
            return Number(values.count) === 1 ? name : plural;
        }
        return name === "count" || name === "seconds" ? count(values[name]) : values[name];
    });
}

/* A number with so many digits after the decimal separator. */
export function count(number, digits = 0) {
    return Number(number).toLocaleString(language, { minimumFractionDigits: digits, maximumFractionDigits: digits });
}

export function milliseconds(value) {
    return `${count(value, value < 1 ? 2 : 1)} ms`;
}

/* Seconds in the largest unit of which they have two. */
export function duration(seconds) {
    const [unit, size] = [["d", 86400], ["h", 3600], ["min", 60]].find(([, one]) => seconds >= 2 * one) ?? ["s", 1];
    return `${count(Math.max(seconds, 0) / size)} ${unit}`;
}

/* For a text that stands alone, such as a label. */
export function capital(text) {
    return text.charAt(0).toLocaleUpperCase(language) + text.slice(1);
}

/* A time between two seconds since 1970. `from` undefined: unknown; `to` undefined: the time is unknown. */
export function moment(from, to) {
    const text = (seconds) => new Date(1000 * seconds).toLocaleString(language, { dateStyle: "medium", timeStyle: "medium" });
    if (!to) {
        return "";
    }
    return to - (from ?? 0) <= 1 ? text(to) : `${from ? text(from) : ""} – ${text(to)}`;
}
