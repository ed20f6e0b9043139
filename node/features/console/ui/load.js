/* The clients and prefixes that load the node that serves this page: the first rows of `cofrectl top`. */
import { call, toName } from "./api.js";
import { bytes, make, table } from "./page.js";
import { count, say } from "./words.js";

const ROWS = 5;

let seen = null; /* null: the user has no permission, or the node has --note-load=false */

export async function look() {
    try {
        const answer = await call("load/summary");
        seen = Number(answer.span_ms) ? answer : null;
    } catch {
        seen = null;
    }
}

/* The rows with the most thread time, which is also the first column of `cofrectl top`. */
function heaviest(rows = []) {
    return [...rows].sort((a, b) => Number(b.busy_ns ?? 0) - Number(a.busy_ns ?? 0)).slice(0, ROWS);
}

function summary(title, rows) {
    const seconds = Number(seen.span_ms) / 1000;
    return make("div", { class: "card" }, table([title, say("work"), say("each"), say("traffic")], heaviest(rows).map((row) => [
        toName(atob(row.name ?? "")) || "–",
        `${count(Number(row.busy_ns ?? 0) / seconds / 1e7, 1)} %`,
        count(Number(row.requests ?? 0) / seconds, 1),
        bytes((Number(row.bytes_in ?? 0) + Number(row.bytes_out ?? 0)) / seconds),
    ])));
}

export function view() {
    return seen && make("section", { "data-load": "" },
        make("h2", {}, say("load")),
        make("div", { class: "cards" }, summary(say("clients"), seen.clients), summary(say("keyPrefixes"), seen.prefixes)));
}
