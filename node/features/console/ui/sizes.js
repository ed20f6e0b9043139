/* The view of sizes: the prefixes and keys that take the most space. */
import { address, addressOf, placeOf } from "./address.js";
import { toName, toText } from "./api.js";
import { bytes, choices, field, make, nameIn, table } from "./page.js";
import { scan } from "./scan.js";
import { count, say } from "./words.js";

const SHOWN = 50;
const place = { prefix: "" }; /* kept while another view is shown */

/* Adds entries to the largest ones so far. The node returns a prefix in parts if it needs several requests for it. */
function merge(largest, entries) {
    for (const one of entries) {
        const known = largest.get(one.name);
        largest.set(one.name, {
            isPrefix: Boolean(one.is_prefix),
            keys: Number(one.keys) + (known?.keys ?? 0),
            bytes: Number(one.bytes) + (known?.bytes ?? 0),
        });
    }
    const last = entries.at(-1)?.name;
    const kept = [...largest].sort(([, a], [, b]) => b.bytes - a.bytes)
        .filter(([name], at) => at < SHOWN || name === last);
    largest.clear();
    kept.forEach(([name, one]) => largest.set(name, one));
}

function rows(largest) {
    return [...largest].slice(0, SHOWN).map(([name, one]) => [
        make("a", { href: one.isPrefix ? address("sizes", { prefix: name }) : addressOf(name) },
            one.isPrefix ? `${toName(name)} …` : toName(name)),
        count(one.keys), bytes(one.bytes)]);
}

export function view() {
    Object.assign(place, placeOf("sizes"));
    const prefix = field("prefix", toText(place.prefix) ?? "");
    const result = make("div", { class: "card" });
    const kinds = choices(["prefixes", "singleKeys"], (kind) => {
        const largest = new Map();
        const list = make("div");
        const options = { largest: true, limit: String(SHOWN), skip: String(place.prefix.length),
            ...(kind === "prefixes" ? { separator: btoa("/") } : {}) };
        result.replaceChildren(list, scan(place.prefix, options, (entries) => {
            merge(largest, entries);
            list.replaceChildren(table([say("key"), say("keys"), say("space")], rows(largest)));
            return false;
        }));
    });
    return make("div", {},
        make("h1", {}, say("sizes")),
        make("form", { onsubmit: (event) => {
            event.preventDefault();
            location.hash = address("sizes", { prefix: nameIn(prefix) });
        } },
        make("label", { class: "grow" }, say("prefix"), prefix),
        make("button", { class: "main" }, say("show"))),
        kinds, result);
}
