/* The keys under a prefix as folders and keys, page by page. */
import { behind, call } from "./api.js";

/* A read ends after so many folders or names, whichever comes first. */
const FOLDERS_MAX = 100;
const NAMES_MAX = 2000;
const LIMIT_MIN = 100; /* keys of a request; more while they are not in folders */

/* The folder of a key; null: the key is directly under the prefix. A separator
 * directly after the prefix belongs to the folder's name: "/a/b" is in "/a/". */
function folderOf(key, prefix, separator) {
    if (!separator) {
        return null;
    }
    const first = key.indexOf(separator, prefix.length);
    const at = first === prefix.length ? key.indexOf(separator, first + separator.length) : first;
    return at < 0 ? null : key.slice(0, at + separator.length);
}

/*
 * Returns {entries, next}: `entries` are {folder}, then {key}; `next` is the first
 * key of the next read, or null after the last one. After each folder the read
 * continues with the first key that is not in it, so a folder costs one request
 * however many keys it has. By default it reads all keys with the prefix.
 */
export async function children({ prefix, from = prefix || "\0", end = behind(prefix) }, separator) {
    const folders = [], keys = [];
    let next = from;
    let limit = LIMIT_MIN;
    while (next !== null && folders.length < FOLDERS_MAX && folders.length + keys.length < NAMES_MAX) {
        const page = await call("kv/range", { key: btoa(next), range_end: btoa(end), limit: String(limit), keys_only: true });
        let folder = null;
        for (const key of (page.kvs ?? []).map((kv) => atob(kv.key))) {
            if (key >= next && !(folder && key.startsWith(folder))) {
                folder = folderOf(key, prefix, separator);
                (folder ? folders : keys).push(folder ? { folder } : { key });
                next = folder ? behind(folder) : `${key}\0`;
            }
        }
        next = page.more && next !== "\0" ? next : null;
        limit = folder ? LIMIT_MIN : Math.min(4 * limit, NAMES_MAX);
    }
    return { entries: [...folders, ...keys], next };
}

export async function countOf(prefix) {
    const answer = await call("kv/range", {
        key: btoa(prefix || "\0"), range_end: btoa(behind(prefix)), count_only: true,
    });
    return Number(answer.count ?? 0);
}
