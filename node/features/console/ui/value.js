/* The view of a key: its value in one of its forms, and its history. */
import { call, toBytes, toName, toText } from "./api.js";
import * as colours from "./colours.js";
import { formsOf } from "./forms.js";
import * as history from "./history.js";
import { button, bytes, choices, facts, make, showText } from "./page.js";
import { duration, say } from "./words.js";

function value(raw, beside) {
    const forms = formsOf(raw);
    const pre = make("pre", { tabindex: "0", "aria-label": say("value") });
    return [make("div", { class: "bar" }, choices(Object.keys(forms), (form) => {
        pre.className = form;
        showText(pre, forms[form](), colours[form]);
    }), beside), pre];
}

/* navigator.clipboard exists only with HTTPS and on localhost; the older command works everywhere. */
function copy(text) {
    const fill = (event) => {
        event.clipboardData.setData("text/plain", text);
        event.preventDefault();
    };
    document.addEventListener("copy", fill);
    const isCopied = document.execCommand("copy");
    document.removeEventListener("copy", fill);
    return isCopied;
}

let offered = ""; /* the URL of the last download, which keeps its bytes in memory */

function tools(key, raw) {
    const note = make("span", { class: "quiet", role: "status" });
    const copier = (id, text) => text === null ? null : button(say(id), () => {
        note.textContent = say(copy(text) ? "copied" : "notCopied");
    });
    URL.revokeObjectURL(offered);
    offered = URL.createObjectURL(new Blob([toBytes(raw)], { type: "application/octet-stream" }));
    return make("div", { class: "row" }, copier("copyValue", toText(raw)), copier("copyName", toText(key)),
        make("a", { class: "button", href: offered, download: toName(key).split("/").findLast(Boolean) ?? "value" }, say("download")),
        note);
}

async function leaseOf(kv) {
    if (!kv.lease) {
        return undefined;
    }
    const answer = await call("lease/timetolive", { ID: kv.lease });
    return `${BigInt(kv.lease).toString(16)}, ${say("left", { time: duration(Number(answer.TTL ?? 0)) })}`;
}

export async function view(key, actions) {
    const kv = (await call("kv/range", { key: btoa(key) })).kvs?.[0];
    const title = make("h2", {}, toName(key));
    if (!kv) {
        return make("section", { class: "card" }, title, make("p", {}, say("noKey", { key: toName(key) })),
            history.view(key, null, actions));
    }
    const raw = atob(kv.value ?? "");
    return make("section", { class: "card" }, title,
        actions ? make("div", { class: "row" }, ...actions(kv)) : null,
        ...value(raw, tools(key, raw)),
        facts([
            [say("space"), bytes(raw.length)],
            [say("created"), kv.create_revision], [say("changed"), kv.mod_revision],
            [say("versions"), kv.version], [say("lease"), await leaseOf(kv)],
        ]),
        history.view(key, kv, actions));
}
