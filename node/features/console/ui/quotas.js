/* The fullest prefixes with a quota that the user may see: the first rows of `cofrectl quota list`. */
import { call, toName } from "./api.js";
import { bytes, make, table } from "./page.js";
import { count, say } from "./words.js";

const ROWS = 10;

let seen = [];

export async function look() {
    seen = (await call("limits/list", { serializable: true, fullest: ROWS }).catch(() => ({}))).quotas ?? [];
}

/* A limit that is missing is none. */
function use(show, used = 0, limit = 0) {
    return Number(limit) ? make("label", {}, make("meter", { max: String(limit), value: String(used), high: String(0.8 * limit), optimum: "0" }),
        say("ofLimit", { used: show(Number(used)), limit: show(Number(limit)) })) : show(Number(used));
}

export function view() {
    return seen.length ? make("section", { "data-quotas": "" },
        make("h2", {}, say("quotas")),
        make("div", { class: "card" }, table([say("keyPrefixes"), say("space"), say("keys"), say("lastHour")], seen.map((one) => [
            toName(atob(one.prefix)),
            use(bytes, one.bytes, one.max_bytes),
            use(count, one.keys, one.max_keys),
            `${Number(one.growth_bytes) < 0 ? "−" : "+"}${bytes(Math.abs(Number(one.growth_bytes ?? 0)))}`,
        ])))) : null;
}
