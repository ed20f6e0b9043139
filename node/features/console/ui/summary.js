/* What a list shows beside a name: the number of a folder's keys, or the beginning and the lifetime of a value. It is
 * read when the row is first visible, because values can be large. */
import { call, toText } from "./api.js";
import { bytes, make } from "./page.js";
import { countOf } from "./tree.js";
import { duration, say } from "./words.js";

const BEGINNING = 200; /* characters */

async function ofKey(key) {
    const [kv] = (await call("kv/range", { key: btoa(key) })).kvs ?? [];
    if (!kv) {
        return [make("em", {}, say("deleted"))];
    }
    const raw = atob(kv.value ?? ""), text = toText(raw);
    const lease = kv.lease && await call("lease/timetolive", { ID: kv.lease }).catch(() => null);
    return [
        text ? make("code", {}, text.slice(0, BEGINNING).replace(/\s+/g, " "))
            : make("em", {}, raw ? say("binary", { size: bytes(raw.length) }) : say("empty")),
        lease ? make("span", { class: "lifetime" }, say("left", { time: duration(Number(lease.TTL ?? 0)) })) : ""];
}

/* `one`: {folder} or {key}. */
export function summary(one) {
    const element = make("span", { class: "summary quiet" });
    const observer = new IntersectionObserver(async (changes) => {
        if (changes.some(({ isIntersecting }) => isIntersecting)) {
            observer.disconnect();
            try {
                element.append(...one.key === undefined ? [say("keyCount", { count: await countOf(one.folder) })] : await ofKey(one.key));
            } catch (error) {
                element.append(make("em", {}, error.message));
            }
        }
    }, { rootMargin: "200px" });
    observer.observe(element);
    return element;
}
