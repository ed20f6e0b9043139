/* The texts of the page in each language, and its formats of numbers and times. In a text {NAME} is a value, and
 * {ONE|OTHER} a word whose form depends on the value `count`. */

const words = {
    en: {
        cluster: "Cluster", keys: "Keys", watch: "Watch", language: "Language",
        login: "Log in", logout: "Log out", user: "User", password: "Password",
        loginFirst: "This cluster has users: log in to see more.",
        connecting: "Connecting…", verdict_good: "Healthy", verdict_warning: "Needs attention", verdict_critical: "Needs action now",
        noLeader: "No leader", noResponse: "No response", critical: "Critical", warning: "Warning", info: "Note",
        healthyMembers: "{healthy} of {count} {member|members} healthy.", healthyAndWitness: "{healthy} of {count} {member|members} healthy, with a witness.",
        survives: "The cluster survives {count} {failure|failures}.", survivesNone: "The cluster stops if a member fails.", noWrites: "The cluster accepts no writes.",
        noLeaderHere: "This node responds, but accepts no writes or logins until a majority of the members elects a leader.",
        noAnswer: "This node has not answered for {seconds} s. Check whether it runs, and read its log.",
        noSpace: "The database has reached its quota, so writes are refused. Compact, defragment all members, then disarm the alarm.",
        waits_for_newer: "{name} waits for {names}, which has newer data since {since} or earlier: at least {count} {entry|entries}",
        waits_for_newer_do: "Start {names}. If it is permanently lost, so are these writes; to continue without them, run on the host of {name}:",
        no_majority: "Quorum is lost: {names} {does|do} not respond",
        no_majority_do: "Start {it|them}, or repair the network. If {it is|they are} permanently lost, run on a remaining host:",
        no_leader: "A majority responds, but the election has not finished",
        no_leader_do: "An election takes seconds. If this lasts, start a member with `--log-level debug:raft`, which logs the reason for each vote.",
        corrupt: "The members have different data (alarm CORRUPT)",
        corrupt_do: "Reads and writes are rejected. Replace the member that `cofrectl alarm list` names, then run:",
        no_space: "The database has reached its quota (alarm NOSPACE)",
        no_space_do: "Only reads and deletions are accepted. Delete keys or raise `--quota-backend-bytes`, then run `cofrectl reclaim`.",
        member_down: "{name} has not answered for {time}", member_down_do: "Start it. If it is permanently lost, run:",
        member_unready: "{name} is replacing its damaged store with a copy: {percent} %", member_unready_do: "Until then it serves no clients. Check its disk.",
        slow_disk: "The disk of {name} is slow: a sync takes {time}", slow_disk_do: "Check that disk, and what else uses it.",
        slow_stall: "{name} stalled for {time} in the last minute", slow_stall_do: "Check its CPU and memory.",
        slow_network: "A round trip from the leader to {name} took {time} in the last minute", slow_network_do: "Check the network.",
        witness_unavailable: "{name} cannot use the witness: {error}", witness_unavailable_do: "Make the same storage reachable and writable on all hosts.",
        quota: "The database of {name} uses {percent} % of its quota of {quota}{forecast}", fullIn: "; at {growth} an hour it is full in {time}",
        quota_do: "At the quota, writes are rejected. Raise `--quota-backend-bytes`, or delete keys and run `cofrectl reclaim`, which deletes all history.",
        members: "Members", down: "Down", unhealthy: "Unhealthy", running: "Running", lastContact: "last contact", ago: "{time} ago", unknownTime: "an unknown time",
        quotas: "Fullest quotas", ofLimit: "{used} of {limit}", lastHour: "Last hour",
        load: "Load of this node", clients: "Clients", keyPrefixes: "Prefix", work: "Work", each: "Requests/s", traffic: "Traffic/s",
        leader: "Leader", follower: "Follower", learner: "Learner", unknown: "Status unknown",
        peerUrl: "peer URL", version: "version", revision: "revision", size: "database",
        inUse: "in use", lag: "behind", entries: "{count} {entry|entries}", changes: "leader changes",
        requests: "Requests/s", latency: "Linearizable read latency",
        sync: "Disk sync", lately: "The last 15 minutes", prefix: "Begins with", separator: "Separator", show: "Show", more: "More",
        nothing: "Nothing here.", keyCount: "{count} {key|keys}", value: "Value", text: "Text", json: "JSON", hex: "Hex",
        created: "created at revision", changed: "changed at revision", versions: "version of the key",
        lease: "lease", left: "{time} left", history: "History", older: "Older", deleted: "deleted",
        compacted: "Changes before revision {revision} have been compacted.", all: "All keys", start: "Start", pause: "Pause",
        resume: "Continue", paused: "Paused. No change is lost: the watch continues from revision {revision}.",
        live: "Live.", reconnects: "The connection was lost; the watch continues from revision {revision}.",
        wasCompacted: "The history before revision {revision} was compacted; the watch continues from there.",
        edit: "Change", put: "Write", remove: "Delete", cancel: "Cancel", newKey: "New key", key: "Key",
        removeKey: "Delete the key {key}?", compact: "Compact", defragment: "Defragment",
        lead: "Make it leader", compactAll: "Delete the history before revision {revision}? No member can read older revisions after that.",
        defragmentOne: "Defragment {name}? It answers more slowly until that has ended.",
        leadOne: "Transfer the leadership to {name}?", overwrite: "Writes {key} on all members.",
        restore: "Restore this value", restoreKey: "Gives {key} the value of revision {revision} again.",
        changedMeanwhile: "The key has been changed meanwhile, so nothing was written. Show it again to see its new value.",
        keyExists: "There is a key {key} already, so nothing was written. Show it to change its value.",
        noKey: "There is no key {key}.", format: "Format", isJson: "Valid JSON", notJson: "Not valid JSON: {problem}",
        contains: "Contains", stop: "Stop", searched: "{count} {key|keys} read",
        deletedKeys: "Deleted keys", showAll: "Show all ({size})", tooLarge: "Valid JSON, too large to be formatted here",
        needsAll: "Only users who may read all keys with a lease see the leases.",
        mayRead: "You may read:", mayReadNothing: "You may read no keys here.",
        leases: "Leases", locks: "Locks and elections", holder: "Holder", since: "Since", waiting: "Waiting", remaining: "Time left",
        sizes: "Sizes", space: "Size", prefixes: "Prefixes", singleKeys: "Single keys",
        users: "Users", roles: "Roles", role: "Role", rights: "Permissions", everything: "everything",
        noAuth: "Authentication is not enabled: everybody may do everything.",
        READ: "read", WRITE: "write", READWRITE: "read and write",
        yaml: "YAML", empty: "empty", binary: "binary, {size}", ofQuota: "{size} of the quota of {quota}", now: "now",
        copyValue: "Copy", copyName: "Copy name", copied: "Copied.", notCopied: "The browser does not allow copying.",
        download: "Download", upload: "Upload", file: "File", name: "Name", path: "Folders above",
        newKeyIn: "New key in {folder}", uploadTo: "Upload a file as a new key in {folder}", uploadOne: "Upload a file as a new key",
        replace: "Replace by a file", fileTooLarge: "The file is larger than {size}.",
        removeFolder: "Delete folder", removeKeys: "Delete {count} {key|keys} in {folder}?", andMore: "and {count} more",
        folderChanged: "The folder has been changed meanwhile, so nothing was deleted. Open the preview again.",
        denied: "Your roles do not permit this.", wrongLogin: "The user or the password is wrong.",
        requestTooLarge: "This is larger than the node accepts (--max-request-bytes).",
        unavailable: "The cluster has not answered in time.", unreachable: "The node does not answer.",
        isCompacted: "This revision has been compacted.",
    },
    pt: {
        cluster: "Cluster", keys: "Chaves", watch: "Observar", language: "Idioma",
        login: "Entrar", logout: "Sair", user: "Usuário", password: "Senha",
        loginFirst: "Este cluster tem usuários: entre para ver mais.",
        connecting: "Conectando…", verdict_good: "Saudável", verdict_warning: "Requer atenção", verdict_critical: "Requer ação imediata",
        noLeader: "Sem líder", noResponse: "Sem resposta", critical: "Crítico", warning: "Aviso", info: "Nota",
        healthyMembers: "{healthy} de {count} {membro saudável|membros saudáveis}.", healthyAndWitness: "{healthy} de {count} {membro saudável|membros saudáveis}, com uma testemunha.",
        survives: "O cluster tolera {count} {falha|falhas}.", survivesNone: "O cluster para se um membro falhar.", noWrites: "O cluster não aceita escritas.",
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
        quotas: "Cotas mais cheias", ofLimit: "{used} de {limit}", lastHour: "Última hora",
        load: "Carga deste nó", clients: "Clientes", keyPrefixes: "Prefixo", work: "Trabalho", each: "Requisições/s", traffic: "Tráfego/s",
        leader: "Líder", follower: "Seguidor", learner: "Learner", unknown: "Estado desconhecido",
        peerUrl: "URL entre membros", version: "versão", revision: "revisão", size: "banco de dados",
        inUse: "em uso", lag: "atraso", entries: "{count} {entrada|entradas}", changes: "trocas de líder",
        requests: "Requisições por segundo", latency: "Latência de leitura linearizável",
        sync: "Gravação no disco", lately: "Os últimos 15 minutos", prefix: "Começa com", separator: "Separador", show: "Mostrar", more: "Mais",
        nothing: "Nada aqui.", keyCount: "{count} {chave|chaves}", value: "Valor", text: "Texto", json: "JSON", hex: "Hex",
        created: "criada na revisão", changed: "alterada na revisão", versions: "versão da chave",
        lease: "lease", left: "expira em {time}", history: "Histórico", older: "Mais antigo", deleted: "apagada",
        compacted: "As alterações anteriores à revisão {revision} foram compactadas.", all: "Todas as chaves", start: "Iniciar", pause: "Pausar",
        resume: "Continuar", paused: "Em pausa. Nenhuma alteração se perde: o watch continua a partir da revisão {revision}.",
        live: "Ao vivo.", reconnects: "A conexão caiu; o watch continua a partir da revisão {revision}.",
        wasCompacted: "O histórico anterior à revisão {revision} foi compactado; o watch continua a partir dela.",
        edit: "Alterar", put: "Gravar", remove: "Apagar", cancel: "Cancelar", newKey: "Nova chave", key: "Chave",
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
        noAuth: "A autenticação não está ativada: todos podem fazer tudo.",
        READ: "ler", WRITE: "gravar", READWRITE: "ler e gravar",
        yaml: "YAML", empty: "vazio", binary: "binário, {size}", ofQuota: "{size} da cota de {quota}", now: "agora",
        copyValue: "Copiar", copyName: "Copiar nome", copied: "Copiado.", notCopied: "O navegador não permite copiar.",
        download: "Baixar", upload: "Enviar arquivo", file: "Arquivo", name: "Nome", path: "Pastas acima",
        newKeyIn: "Nova chave em {folder}", uploadTo: "Enviar um arquivo como nova chave em {folder}", uploadOne: "Enviar um arquivo como nova chave",
        replace: "Substituir por arquivo", fileTooLarge: "O arquivo tem mais de {size}.",
        removeFolder: "Apagar pasta", removeKeys: "Apagar {count} {chave|chaves} em {folder}?", andMore: "e mais {count}",
        folderChanged: "A pasta foi alterada nesse meio-tempo, e nada foi apagado. Abra a prévia de novo.",
        denied: "Seus papéis não permitem isso.", wrongLogin: "Usuário ou senha incorretos.",
        requestTooLarge: "Isso é maior do que o nó aceita (--max-request-bytes).",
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
