/* The view of changes: the events of a watch on a prefix. */
import { addressOf } from "./address.js";
import { Refused, range, stream, toName, toText } from "./api.js";
import { button, field, make, nameIn } from "./page.js";
import { say } from "./words.js";

const SHOWN_MAX = 500;
const RETRY = 1000;

const watch = { prefix: "", next: 0, stop: null, events: make("ol", { class: "events" }), note: make("p", { role: "status" }) };

function line(event) {
    const kv = event.kv;
    const isGone = event.type === "DELETE";
    const value = atob(kv.value ?? "");
    return make("li", {},
        make("span", { class: "quiet" }, `${kv.mod_revision} `),
        make("a", { href: addressOf(atob(kv.key)) }, make("strong", {}, toName(atob(kv.key)))),
        isGone ? ` ${say("deleted")}` : ` = ${(toText(value) ?? toName(value)).slice(0, 300)}`);
}

function take(answer) {
    // A watch that loses its permission has a compact revision too.
    if (answer.compact_revision && !answer.cancel_reason?.startsWith("rpc error: ")) {
        watch.note.textContent = say("wasCompacted", { revision: answer.compact_revision });
        watch.next = Number(answer.compact_revision);
        throw new Error("compacted");
    }
    if (answer.canceled) {
        throw new Refused(answer.cancel_reason ?? "");
    }
    if (answer.created) {
        watch.note.textContent = say("live");
        watch.next ||= Number(answer.header.revision) + 1;
    }
    for (const event of answer.events ?? []) {
        watch.events.prepend(line(event));
        watch.next = Number(event.kv.mod_revision) + 1;
    }
    while (watch.events.childElementCount > SHOWN_MAX) {
        watch.events.lastChild.remove();
    }
}

/* Watches until `stop` aborts it. After a lost connection it continues with the next revision. */
async function follow(stop) {
    while (!stop.signal.aborted) {
        try {
            await stream("watch", { create_request: {
                ...range(watch.prefix), ...(watch.next ? { start_revision: String(watch.next) } : {}),
            } }, stop.signal, take);
        } catch (error) {
            if (!stop.signal.aborted && (error.isDenied?.() || error.needsLogin?.())) {
                watch.note.textContent = error.message;
                return;
            }
        }
        if (!stop.signal.aborted) {
            watch.note.textContent = say("reconnects", { revision: watch.next });
            await new Promise((done) => setTimeout(done, RETRY));
        }
    }
}

function start() {
    watch.stop = new AbortController();
    follow(watch.stop);
}

function pause() {
    watch.stop?.abort();
    watch.stop = null;
    watch.note.textContent = say("paused", { revision: watch.next });
}

export function view() {
    const prefix = field("prefix", toText(watch.prefix) ?? "");
    const toggle = button(say(watch.stop ? "pause" : "resume"), () => {
        if (watch.stop) {
            pause();
        } else {
            start();
        }
        toggle.textContent = say(watch.stop ? "pause" : "resume");
    });
    toggle.hidden = !watch.stop && !watch.next;
    return make("div", {},
        make("h1", {}, say("watch")),
        make("form", { onsubmit: (event) => {
            event.preventDefault();
            watch.stop?.abort();
            Object.assign(watch, { prefix: nameIn(prefix), next: 0 });
            watch.events.replaceChildren();
            start();
            toggle.hidden = false;
            toggle.textContent = say("pause");
        } },
        make("label", { class: "grow" }, say("prefix"), prefix),
        make("button", { class: "main" }, say("start")), toggle),
        watch.note, watch.events);
}
