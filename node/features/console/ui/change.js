/* Buttons that change keys and members. The page has them only if the node was started with --ui=write; each change has
 * to be confirmed. A user gets only those that the roles permit. */
import { call, fromBytes, fromText, range, toName, toText } from "./api.js";
import { pretty, problemOf } from "./forms.js";
import { button, bytes, field, make, nameIn } from "./page.js";
import { mayWrite, mayWriteAll, mayWriteSome } from "./rights.js";
import { say } from "./words.js";

const FORMATTED_MAX = 50000; /* characters; a text area needs many seconds for the lines of a larger text */
const FILE_MAX = 32e6; /* bytes; more than a node is usually configured to accept */
const PREVIEWED = 20; /* keys */

/* Shows a dialog with the question, and calls `run` when the user clicks the button `yes`. */
function confirm(question, yes, run, ...fields) {
    const problem = make("p", { class: "bad", role: "alert" });
    const dialog = make("dialog", { "aria-label": question, onclose: () => dialog.remove() },
        make("form", { onsubmit: async (event) => {
            event.preventDefault();
            try {
                await run();
                dialog.close();
            } catch (error) {
                problem.textContent = error.message;
            }
        } },
        make("h2", {}, question), ...fields, problem,
        make("div", { class: "row" }, make("button", { class: "main" }, yes), button(say("cancel"), () => dialog.close()))));
    document.body.append(dialog);
    dialog.showModal();
    if (!dialog.querySelector("input, textarea")) { /* a second Enter must not confirm */
        dialog.querySelector(".row").lastChild.focus();
    }
}

/* Executes `request` if the key still has the revision that the page shows ("0": if the key does not exist), and
 * otherwise throws an error with the text `problem`. */
async function changeKey(key, revision, request, problem) {
    const answer = await call("kv/txn", {
        compare: [{ key, target: "MOD", result: "EQUAL", mod_revision: revision }],
        success: [request],
    });
    if (!answer.succeeded) {
        throw new Error(problem);
    }
}

/* Overwrites the key that the page shows. The key keeps its lease. */
function putShown(shown, value) {
    return changeKey(shown.key, shown.mod_revision, { request_put: { key: shown.key, value, ignore_lease: true } },
        say("changedMeanwhile"));
}

/* A text area converts every line end to \n. Returns the line end of `text`, to restore it; undefined: the text has
 * several kinds. */
function lineEndOf(text) {
    return ["\n", "\r\n", "\r"].find((end) => text.replace(/\r\n?|\n/g, end) === text);
}

/* A text area. If the text or the value before is a JSON object or array, it also reports errors of the JSON. */
function editor(text) {
    const area = make("textarea", { name: "value", spellcheck: "false", oninput: () => check() }, text);
    const note = make("span", { role: "status" });
    const format = button(say("format"), () => {
        area.value = pretty(area.value);
        check();
    });
    const isStructure = (value) => /^\s*[[{]/.test(value);
    const check = () => {
        const isJson = isStructure(area.value) || (isStructure(text) && !problemOf(text));
        const problem = isJson ? problemOf(area.value) : "";
        const isLarge = area.value.length > FORMATTED_MAX;
        note.textContent = problem ? say("notJson", { problem }) : isJson ? say(isLarge ? "tooLarge" : "isJson") : "";
        note.className = problem ? "bad" : "quiet";
        format.disabled = !isJson || Boolean(problem) || isLarge;
    };
    check();
    return {
        elements: [make("label", { class: "editor" }, say("value"), area), make("div", { class: "row" }, format, note)],
        value: () => btoa(fromText(area.value.replace(/\n/g, lineEndOf(text)))),
    };
}

function edit(shown, text, done) {
    const { elements, value } = editor(text);
    confirm(say("overwrite", { key: toName(atob(shown.key)) }), say("put"), async () => {
        await putShown(shown, value());
        done();
    }, ...elements);
}

/* Like editor(), for the bytes of a file. `chosen` gets the file's name. */
function uploader(chosen = () => {}) {
    const input = make("input", { type: "file", name: "file", required: "", onchange: () => chosen(input.files[0]?.name ?? "") });
    return {
        elements: [make("label", { class: "editor" }, say("file"), input)],
        value: async () => {
            const [file] = input.files;
            if (file.size > FILE_MAX) {
                throw new Error(say("fileTooLarge", { size: bytes(FILE_MAX) }));
            }
            return btoa(fromBytes(new Uint8Array(await file.arrayBuffer())));
        },
    };
}

function replace(shown, done) {
    const { elements, value } = uploader();
    confirm(say("overwrite", { key: toName(atob(shown.key)) }), say("put"), async () => {
        await putShown(shown, await value());
        done();
    }, ...elements);
}

/* The name is relative to the folder, unless it begins with it, as a pasted key does. `done` gets the new key. */
function create(folder, isFile, done) {
    const name = field("key", "", { required: "" });
    const source = isFile ? uploader((file) => {
        name.value ||= file;
    }) : editor("");
    const ids = isFile ? ["uploadOne", "uploadTo"] : ["newKey", "newKeyIn"];
    const naming = make("label", { class: "editor" }, say("name"), make("span", { class: "joined" }, toName(folder), name));
    confirm(say(ids[folder ? 1 : 0], { folder: toName(folder) }), say("put"), async () => {
        const raw = nameIn(name).startsWith(folder) ? nameIn(name) : folder + nameIn(name);
        const key = btoa(raw);
        await changeKey(key, "0", { request_put: { key, value: await source.value() } }, say("keyExists", { key: toName(raw) }));
        done(raw);
    }, ...(isFile ? [...source.elements, naming] : [naming, ...source.elements]));
}

/* Deletes the keys only if none was written after the preview. */
async function removeFolder(folder, done) {
    const { header, kvs = [], count = 0 } = await call("kv/range", { ...range(folder), limit: String(PREVIEWED), keys_only: true });
    const unchanged = { ...range(folder), target: "MOD", result: "LESS", mod_revision: String(BigInt(header.revision) + 1n) };
    confirm(say("removeKeys", { count, folder: toName(folder) }), say("remove"), async () => {
        if (!(await call("kv/txn", { compare: [unchanged], success: [{ request_delete_range: range(folder) }] })).succeeded) {
            throw new Error(say("folderChanged"));
        }
        done();
    }, make("ul", { class: "editor" }, ...kvs.map(({ key }) => make("li", {}, toName(atob(key)))),
        count > kvs.length ? make("li", { class: "quiet" }, say("andMore", { count: count - kvs.length })) : null));
}

/* The buttons of a folder; "": that of all keys. `created` gets the new key, and `failed` an error. */
export function ofFolder(folder, { created, removed, failed }) {
    return [
        ...(mayWriteSome(folder) ? [
            button(say("newKey"), () => create(folder, false, created)),
            button(say("upload"), () => create(folder, true, created))] : []),
        ...(folder && mayWriteAll(folder) ? [button(say("removeFolder"), () => removeFolder(folder, removed).catch(failed), "bad")] : []),
    ];
}

/* Returns the function that makes the buttons of a key, given as the gateway's KeyValue. `done` is called after a
 * change. There is no button for editing a value that a text area would change. */
export function ofKey(done) {
    const buttons = (shown) => {
        const text = toText(atob(shown.value ?? "")), name = toName(atob(shown.key));
        return !mayWrite(atob(shown.key)) ? [] : [
            text === null || lineEndOf(text) === undefined ? null : button(say("edit"), () => edit(shown, text, done)),
            button(say("replace"), () => replace(shown, done)),
            button(say("remove"), () => confirm(say("removeKey", { key: name }), say("remove"), async () => {
                await changeKey(shown.key, shown.mod_revision, { request_delete_range: { key: shown.key } },
                    say("changedMeanwhile"));
                done();
            }), "bad")];
    };
    /* `shown`: as the page shows the key; null: it is deleted. */
    buttons.restore = (key, shown, old) => mayWrite(key) && button(say("restore"), () => confirm(
        say("restoreKey", { key: toName(key), revision: old.mod_revision }), say("put"), async () => {
            await (shown ? putShown(shown, old.value)
                : changeKey(old.key, "0", { request_put: { key: old.key, value: old.value } }, say("changedMeanwhile")));
            done();
        }));
    return buttons;
}

/* Returns the function that makes the buttons of a member. `own` is the status of the node that serves the page: only
 * this node can be defragmented, and only if it is the leader can it transfer the leadership. */
export function ofMember(leader, own, done) {
    return (member) => {
        const isHere = member.id === own.header.member_id;
        return make("div", { class: "row" },
            isHere ? button(say("defragment"), () => confirm(say("defragmentOne", { name: member.name }), say("defragment"), async () => {
                await call("maintenance/defragment", {}, 600000);
                done();
            })) : null,
            own.header.member_id === leader && !isHere && !member.isLearner ? button(say("lead"), () => confirm(say("leadOne", { name: member.name }), say("lead"), async () => {
                await call("maintenance/transfer-leadership", { targetID: member.id });
                done();
            })) : null);
    };
}

export function compact(revision) {
    return button(say("compact"), () => confirm(say("compactAll", { revision }), say("compact"),
        () => call("kv/compaction", { revision })));
}
