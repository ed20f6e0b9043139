/* Reads the names under a prefix by many short requests, so that the node works for other clients between them and the
 * page holds only what is shown. */
import { behind, call } from "./api.js";
import { button, make } from "./page.js";
import { readable } from "./rights.js";
import { say } from "./words.js";

/*
 * Starts to read, and returns an element with the progress and a button that stops and continues. `options` are fields
 * of cofre.Keys/List. take(entries) gets what each request has found, as {name, keys, bytes ...}, and returns true to
 * stop until the user wants more. `ended` is called when all keys were read. If the user may not read all keys with the
 * prefix, those that the user may read are read.
 */
export function scan(prefix, options, take, ended = () => {}) {
    const note = make("span", { class: "quiet", role: "status" });
    const toggle = button("", () => {
        if (isRunning) {
            isRunning = false;
        } else {
            run();
        }
    });
    const progress = make("div", { class: "row" }, note, toggle);
    let ranges = [{ from: prefix || "\0", end: behind(prefix) }]; /* to be read */
    let read = 0;
    let isRunning;
    let isLimited = false;

    async function readNext() {
        const [range] = ranges;
        const page = await call("keys/list", { ...options, key: btoa(range.from), range_end: btoa(range.end) });
        if (page.next_key) {
            range.from = atob(page.next_key);
        } else {
            ranges.shift();
        }
        read += Number(page.read ?? 0);
        note.textContent = say("searched", { count: read });
        return take((page.entries ?? []).map((one) => ({ ...one, name: atob(one.name) })));
    }

    async function run() {
        isRunning = true;
        toggle.textContent = say("stop");
        try {
            while (isRunning && ranges.length) {
                const isEnough = await readNext().catch(async (error) => {
                    if (!error.isDenied?.() || isLimited) {
                        throw error;
                    }
                    isLimited = true;
                    ranges = await readable(prefix);
                });
                isRunning &&= !isEnough && progress.isConnected;
            }
            if (!ranges.length) {
                ended();
            }
        } catch (error) {
            note.textContent = error.message;
        }
        toggle.textContent = say("more");
        toggle.hidden = !ranges.length;
        isRunning = false;
    }
    run();
    return progress;
}
