/* The history of a key across its deletions: who has changed it, when, and what. */
import { call, toName } from "./api.js";
import { plain } from "./forms.js";
import { button, make, showText } from "./page.js";
import { capital, moment, say } from "./words.js";

const LINES_MAX = 400; /* more changed lines are compared as a whole */
const BESIDE = 3;      /* unchanged lines shown before and after the changed ones */
const PAGE = 20;

/* ---- differences, by lines: the longest common sequence ---- */

function lengths(a, b) {
    const table = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
    for (let i = a.length - 1; i >= 0; i--) {
        for (let k = b.length - 1; k >= 0; k--) {
            table[i][k] = a[i] === b[k] ? table[i + 1][k + 1] + 1 : Math.max(table[i + 1][k], table[i][k + 1]);
        }
    }
    return table;
}

/* Unchanged lines are left out but for some beside the changed ones. */
function difference(old, now) {
    const a = old === "" ? [] : old.split("\n");
    const b = now === "" ? [] : now.split("\n");
    const pre = make("pre", { tabindex: "0" });
    let first = 0;
    let end = 0;
    while (first < Math.min(a.length, b.length) && a[first] === b[first]) {
        first++;
    }
    while (end < Math.min(a.length, b.length) - first && a.at(-1 - end) === b.at(-1 - end)) {
        end++;
    }
    const same = (lines) => pre.append(...lines.map((line) => `${line}\n`));
    if (first > BESIDE) {
        pre.append("…\n");
    }
    same(a.slice(Math.max(first - BESIDE, 0), first));
    appendChanged(pre, a.slice(first, a.length - end), b.slice(first, b.length - end));
    same(a.slice(a.length - end, a.length - end + BESIDE));
    if (end > BESIDE) {
        pre.append("…\n");
    }
    return pre;
}

function appendChanged(pre, a, b) {
    if (a.length > LINES_MAX || b.length > LINES_MAX) {
        pre.append(showText(make("del"), a.join("\n")), showText(make("ins"), b.join("\n")));
        return;
    }
    const table = lengths(a, b);
    for (let i = 0, k = 0; i < a.length || k < b.length;) {
        if (i < a.length && k < b.length && a[i] === b[k]) {
            pre.append(`${a[i++]}\n`);
            k++;
        } else if (k === b.length || (i < a.length && table[i + 1][k] >= table[i][k + 1])) {
            pre.append(showText(make("del"), a[i++] || " "));
        } else {
            pre.append(showText(make("ins"), b[k++] || " "));
        }
    }
}

/* ---- changes ---- */

async function at(key, revision) {
    const answer = await call("kv/range", { key: btoa(key), revision: String(revision) });
    return answer.kvs?.[0] ?? null;
}

/* What the change has written, as the difference to the value before, and a button that restores the new value. A state
 * before the compacted revision cannot be read. */
async function detailsOf(key, change, newest, compacted, actions) {
    const revision = Number(change.revision);
    const kv = change.is_delete ? null : await at(key, Math.max(revision, compacted));
    const before = revision > compacted ? await at(key, revision - 1) : null;
    const old = before ? plain(atob(before.value ?? "")) : "";
    const now = kv ? plain(atob(kv.value ?? "")) : "";
    return [difference(old, now),
        actions && kv && kv.mod_revision !== newest?.mod_revision ? actions.restore(key, newest, kv) : null];
}

function entry(key, change, newest, compacted, actions) {
    const client = [change.user && toName(atob(change.user)), change.address].filter(Boolean).join(", ");
    const place = make("div");
    const item = make("details", { ontoggle: async () => {
        if (item.open && !place.childElementCount) {
            try {
                place.replaceChildren(...(await detailsOf(key, change, newest, compacted, actions)).filter(Boolean));
            } catch (error) {
                place.textContent = error.message;
            }
        }
    } }, make("summary", {},
        make("strong", {}, moment(change.from_s, change.to_s) || capital(`${say("revision")} ${change.revision}`)), " ",
        make("span", { class: "quiet" }, [client, `${say("revision")} ${change.revision}`].filter(Boolean).join(" · ")),
        change.is_delete ? make("span", { class: "bad" }, ` ${say("deleted")}`) : null), place);
    return make("li", {}, item);
}

/* `newest`: the key as the page shows it; null: it is deleted. */
export function view(key, newest, actions) {
    const list = make("ol", { class: "events" });
    const note = make("p", { class: "quiet" });
    const older = button(say("older"), () => load());
    let last = "0";
    const load = async () => {
        older.disabled = true;
        try {
            const page = await call("times/history", { key: btoa(key), limit: String(PAGE), before_revision: last });
            const changes = page.changes ?? [];
            const compacted = Number(page.compact_revision ?? 0);
            list.append(...changes.map((change) => entry(key, change, newest, compacted, actions)));
            last = changes.at(-1)?.revision;
            older.hidden = !page.more;
            note.textContent = compacted && !page.more ? say("compacted", { revision: compacted }) : "";
        } catch (error) {
            note.textContent = error.message;
        }
        older.disabled = false;
    };
    load();
    return make("section", {}, make("h2", {}, say("history")), list, older, note);
}
