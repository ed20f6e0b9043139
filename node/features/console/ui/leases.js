/* The view of leases: who holds and who waits for each lock, and the keys of each lease. */
import { addressOf } from "./address.js";
import { call, toName } from "./api.js";
import { button, make, table } from "./page.js";
import { scan } from "./scan.js";
import { count, duration, moment, say } from "./words.js";

const PAGE = 50;
const KEYS_SHOWN = 3;

function linkTo(key) {
    return make("a", { href: addressOf(key) }, toName(key));
}

async function timeOf(lease, keys) {
    const answer = await call("lease/timetolive", { ID: lease, keys });
    return { left: Number(answer.TTL ?? 0), granted: Number(answer.grantedTTL ?? 0), keys: (answer.keys ?? []).map(atob) };
}

/* ---- locks and elections: of the keys NAME/LEASE the oldest one holds NAME ---- */

async function rowOf(name, keys) {
    const [holder] = [...keys].sort((a, b) => Number(a.create_revision) - Number(b.create_revision));
    const [kv, past, time] = await Promise.all([
        call("kv/range", { key: btoa(holder.name) }), call("times/history", { key: btoa(holder.name) }),
        timeOf(holder.lease, false),
    ]);
    const taken = past.changes?.find(({ revision }) => revision === holder.create_revision) ?? {};
    const client = [atob(kv.kvs?.[0]?.value ?? ""), atob(taken.user ?? ""), taken.address];
    return [linkTo(holder.name), client.filter(Boolean).map(toName).join(", ") || "–", moment(taken.from_s, taken.to_s),
        duration(time.left), count(keys.length - 1)];
}

function locks() {
    const list = make("div");
    const found = new Map();
    let shown = PAGE;
    const show = async () => {
        const rows = await Promise.all([...found].map(([name, keys]) => rowOf(name, keys).catch(() => null)));
        list.replaceChildren(found.size
            ? table(["key", "holder", "since", "remaining", "waiting"].map((id) => say(id)), rows.filter(Boolean), "text")
            : make("p", { class: "quiet" }, say("nothing")));
    };
    const progress = scan("", { locks: true, limit: String(PAGE) }, (entries) => {
        for (const one of entries) {
            const name = one.name.slice(0, one.name.lastIndexOf("/"));
            found.set(name, [...found.get(name) ?? [], one]);
        }
        const isEnough = found.size >= shown;
        shown += isEnough ? PAGE : 0;
        if (isEnough) {
            show();
        }
        return isEnough;
    }, show);
    return make("section", { class: "card" }, make("h2", {}, say("locks")), list, progress);
}

/* ---- leases ---- */

async function leaseRow(id) {
    const name = BigInt(id).toString(16);
    try {
        const { left, granted, keys } = await timeOf(id, true);
        const more = keys.length - KEYS_SHOWN;
        return [name, `${duration(left)} / ${duration(granted)}`, make("span", {},
            ...keys.slice(0, KEYS_SHOWN).flatMap((key, at) => [at ? ", " : "", linkTo(key)]),
            more > 0 ? ` + ${count(more)}` : "")];
    } catch (error) {
        return [name, "", error.message];
    }
}

function leases() {
    const title = make("h2", {}, say("leases"));
    const list = make("div");
    const more = button(say("more"), () => add());
    const rows = [];
    let ids = [];
    const add = async () => {
        more.disabled = true;
        rows.push(...await Promise.all(ids.slice(rows.length, rows.length + PAGE).map(leaseRow)));
        list.replaceChildren(rows.length
            ? table(["ID", say("remaining"), say("keys")], rows, "text")
            : make("p", { class: "quiet" }, say("nothing")));
        more.disabled = false;
        more.hidden = rows.length === ids.length;
    };
    call("lease/leases").then((answer) => {
        ids = (answer.leases ?? []).map(({ ID }) => ID);
        title.append(`: ${count(ids.length)}`);
        return add();
    }).catch((error) => {
        more.hidden = true;
        list.textContent = error.isDenied?.() ? say("needsAll") : error.message;
    });
    return make("section", { class: "card" }, title, list, more);
}

export function view() {
    return make("div", {}, make("h1", {}, say("leases")), locks(), leases());
}
