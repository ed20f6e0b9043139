/* What the user who has logged in may do. The page hides the rest; the node decides. */
import { behind, call, userName } from "./api.js";

let granted = null; /* the user's permissions; null: everything is allowed, or they are unknown */

/* {type, from, end} of all roles; `end` is empty for a single key. null: the user has the role root. */
async function permissions() {
    const { roles = [] } = await call("auth/user/get", { name: userName() });
    if (roles.includes("root")) {
        return null;
    }
    const answers = await Promise.all(roles.map((role) => call("auth/role/get", { role })));
    return answers.flatMap(({ perm = [] }) => perm)
        .map(({ permType: type = "READ", key = "", range_end: end = "" }) => ({ type, from: atob(key), end: atob(end) }));
}

export async function look() {
    const isLimited = userName() && (await call("auth/status").catch(() => ({ enabled: true }))).enabled;
    granted = isLimited ? await permissions().catch(() => granted) : null;
}

export function isRoot() {
    return granted === null;
}

/* The ranges that begin with `prefix`, as {from, end}. */
export async function readable(prefix) {
    return (await permissions() ?? []).filter(({ type, from }) => type !== "WRITE" && from.startsWith(prefix))
        .map(({ from, end }) => ({ from, end }));
}

/* The end "\0" of the store becomes a character after all bytes, so that ends can be compared. */
function comparable(end) {
    return end === "\0" ? "\u0100" : end;
}

/* [first, end] of the ranges that the user may write, in order. */
function writable() {
    return granted.filter(({ type }) => type !== "READ").map(({ from, end }) => [from, comparable(end || `${from}\0`)])
        .sort(([a], [b]) => (a > b) - (a < b));
}

function mayWriteRange(first, end) {
    return isRoot() || writable().reduce((at, [from, to]) => from <= at && at < to ? to : at, first) >= end;
}

export function mayWrite(key) {
    return mayWriteRange(key, `${key}\0`);
}

export function mayWriteAll(prefix) {
    return mayWriteRange(prefix || "\0", comparable(behind(prefix)));
}

export function mayWriteSome(prefix) {
    return isRoot() || writable().some(([from, to]) => from < comparable(behind(prefix)) && prefix < to);
}
