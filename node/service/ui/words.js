/* The texts of the page in each language, and its formats of numbers and times. In a text {NAME} is a value, and
 * {ONE|OTHER} a word whose form depends on the value `count`. */

const words = {
    en: {
        cluster: "Cluster", keys: "Keys", watch: "Watch", language: "Language",
        login: "Log in", logout: "Log out", user: "User", password: "Password",
        loginFirst: "This cluster has users: log in to see more.",
        allWell: "All {count} members answer; {leader} leads.",
        alone: "The one member, {leader}, answers.",
        noAnswer: "This node has not answered for {seconds} s. Check whether it runs, and read its log.",
        noLeader: "There is no leader: the cluster needs {needed} of its {count} members, and accepts no writes. Start the members that are down.",
        lostSome: "{names} has not answered for {time}; the cluster still has its majority. Start it again, or replace it.",
        lostLast: "{names} has not answered for {time}; if one more member fails, the cluster stops. Start it again, or replace it.",
        noWitness: "{name} cannot use the witness, so writes stop if a member fails: {cause}",
        waitsForNewer: "{names} has newer data since {since} or earlier, at least {count} {entry|entries}: start it. If it is lost for good, cofre-recover continues here, and these writes are lost.",
        noSpace: "The database has reached its quota, so writes are refused. Compact, defragment all members, then disarm the alarm.",
        corrupt: "Members have different data. Stop writing, and replace the member whose log reports it.",
        slow_disk: "The disk of {name} is slow: a sync takes {time}.",
        slow_stall: "{name} stalled for {time} in the last minute: check its CPU and memory.",
        slow_network: "A round trip from the leader to {name} took {time} in the last minute: check the network.",
        nearlyFull: "The database takes {percent} % of its quota: compact and defragment, or raise --quota-backend-bytes.",
        mending: "{name} replaces its damaged store by a copy: {percent} %. Until then it serves no clients. Check its disk.",
        quotas: "Fullest quotas", ofLimit: "{used} of {limit}", lastHour: "Last hour",
        load: "Load of this node", clients: "Clients", keyPrefixes: "Keys that begin with", work: "Work", each: "Requests/s", traffic: "Traffic/s",
        leader: "leads", follower: "follows", learner: "learns", unknown: "status unknown",
        findings: "Findings", peerUrl: "peer URL", noContact: "has not answered for {time}", version: "version", revision: "revision", size: "database",
        inUse: "in use", lag: "behind", entries: "{count} {entry|entries}", changes: "leader changes",
        alarms: "alarms", requests: "Requests a second", latency: "A read through the cluster",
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
        yaml: "YAML", empty: "empty", binary: "binary, {size}", quota: "{size} of the quota of {quota}", now: "now",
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
        allWell: "Todos os {count} membros respondem; o líder é {leader}.",
        alone: "O único membro, {leader}, responde.",
        noAnswer: "Este nó não responde há {seconds} s. Veja se ele está em execução e leia o log.",
        noLeader: "Não há líder: o cluster precisa de {needed} dos seus {count} membros e não aceita escritas. Inicie os que estão parados.",
        lostSome: "{names} não responde há {time}; o cluster ainda tem maioria. Inicie-o de novo ou substitua-o.",
        lostLast: "{names} não responde há {time}; se mais um membro falhar, o cluster para. Inicie-o de novo ou substitua-o.",
        noWitness: "{name} não consegue usar a testemunha; se um membro falhar, as escritas param: {cause}",
        waitsForNewer: "{names} tem dados mais novos desde {since} ou antes, pelo menos {count} {entrada|entradas}: inicie-o. Se ele estiver perdido, cofre-recover continua aqui, e essas escritas se perdem.",
        noSpace: "O banco de dados atingiu a cota, e escritas são recusadas. Compacte, desfragmente todos os membros e desarme o alarme.",
        corrupt: "Os membros têm dados diferentes. Pare de escrever e substitua aquele cujo log relata a diferença.",
        slow_disk: "O disco de {name} está lento: uma sincronização leva {time}.",
        slow_stall: "{name} ficou parado por {time} no último minuto: verifique a CPU e a memória.",
        slow_network: "Uma ida e volta do líder a {name} levou {time} no último minuto: verifique a rede.",
        nearlyFull: "O banco de dados ocupa {percent} % da cota: compacte e desfragmente, ou aumente --quota-backend-bytes.",
        mending: "{name} está substituindo o banco de dados danificado por uma cópia: {percent} %. Até terminar, não atende clientes. Verifique o disco.",
        quotas: "Cotas mais cheias", ofLimit: "{used} de {limit}", lastHour: "Última hora",
        load: "Carga deste nó", clients: "Clientes", keyPrefixes: "Chaves que começam com", work: "Trabalho", each: "Requisições/s", traffic: "Tráfego/s",
        leader: "líder", follower: "seguidor", learner: "learner", unknown: "estado desconhecido",
        findings: "Diagnóstico (em inglês)", peerUrl: "URL entre membros", noContact: "não responde há {time}", version: "versão", revision: "revisão", size: "banco de dados",
        inUse: "em uso", lag: "atraso", entries: "{count} {entrada|entradas}", changes: "trocas de líder",
        alarms: "alarmes", requests: "Requisições por segundo", latency: "Uma leitura pelo cluster",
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
        yaml: "YAML", empty: "vazio", binary: "binário, {size}", quota: "{size} da cota de {quota}", now: "agora",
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
