/* The view of the keys: a tree or the results of a search, and beside it the selected key. */
import { address, placeOf } from "./address.js";
import { behind, fromText, toName, toText } from "./api.js";
import { button, field, make, nameIn } from "./page.js";
import { readable } from "./rights.js";
import { scan } from "./scan.js";
import { summary } from "./summary.js";
import { children } from "./tree.js";
import { view as valueView } from "./value.js";
import { say } from "./words.js";

const PAGE = 100; /* entries of a folder */
const FOUND = 100; /* results of a search before it waits for the user */

const place = { prefix: "", contains: "", key: undefined, separator: "/" }; /* kept while another view is shown */

function writeAddress() {
    const now = address("keys", place);
    if (location.hash === "#keys") {
        history.replaceState(null, "", now);
    } else if (location.hash !== now) {
        history.pushState(null, "", now);
    }
}

/* ---- lists ---- */

/* `one`: {folder}, {key} or {from, end}; `above`: the prefix that the name is shown without. */
function entry(one, above, open) {
    const name = one.end === undefined
        ? toName((one.folder ?? one.key).slice(above.length)) || toName(one.folder ?? one.key)
        : `${toName(one.from)} – ${one.end === "\0" ? "" : toName(one.end)}`;
    const follow = (event) => {
        if (!event.ctrlKey && !event.metaKey && !event.shiftKey) { /* else the browser opens the link elsewhere */
            event.preventDefault();
            open(one, event);
        }
    };
    return make("li", { class: one.key === undefined ? "folder" : "key" }, make("a", {
        class: "link", onclick: follow,
        href: address("keys", one.folder === undefined ? { ...place, key: one.key } : { prefix: one.folder }),
        ...(one.key !== undefined && one.key === place.key ? { "aria-current": "true" } : {}),
    }, name), one.end === undefined ? summary(one) : null);
}

/* The folders that contain keys with this prefix, the outermost first; "" is that of all keys. */
function foldersOf(prefix) {
    const folders = [""];
    const separator = fromText(place.separator);
    for (let at = 0; separator && (at = prefix.indexOf(separator, at)) >= 0;) {
        at += separator.length;
        folders.push(prefix.slice(0, at));
    }
    return folders;
}

function path(folders, open) {
    return make("div", { class: "path", role: "group", "aria-label": say("path") }, ...folders.map((folder, at) =>
        button(at ? toName(folder.slice(folders[at - 1].length)) : say("all"), () => open({ folder }), "link")));
}

/* Adds a page of entries to `list`, and a button that adds the next page. `read`: entries that are not shown yet. */
async function fill(list, range, open, read) {
    const { entries, next } = read?.entries.length ? read : await children(range, fromText(place.separator));
    for (const one of entries.splice(0, PAGE)) {
        list.insertBefore(entry(one, range.prefix, open), one.folder === undefined ? null : list.querySelector(".key"));
    }
    if (entries.length || next !== null) {
        const more = button(say("more"), () => {
            more.disabled = true;
            fill(list, { ...range, from: next }, open, { entries, next }).then(() => more.parentElement.remove(), (error) => {
                more.disabled = false;
                more.after(make("span", { class: "bad", role: "alert" }, error.message));
            });
        });
        list.append(make("li", {}, more));
    } else if (!list.childElementCount) {
        list.append(make("li", { class: "quiet" }, say("nothing")));
    }
}

/* Appends the ranges under `prefix` that the user may read. */
async function fillReadable(list, prefix, open) {
    const ranges = await readable(prefix);
    list.append(make("li", { class: "quiet" }, say(ranges.length ? "mayRead" : "mayReadNothing")),
        ...ranges.map(({ from, end }) => entry(
            !end ? { key: from } : end === behind(from) ? { folder: from } : { from, end }, "", open)));
}

/* Appends the keys, or the deleted keys, whose names contain the text. */
function find(list, prefix, { contains, deleted }, open) {
    const options = { contains: btoa(contains), deleted, limit: String(FOUND) };
    return scan(prefix, options, (entries) => {
        list.append(...entries.map(({ name }) => entry({ key: name }, "", open)));
        const rest = FOUND - list.childElementCount % FOUND;
        options.limit = String(rest);
        return entries.length > 0 && rest === FOUND;
    }, () => {
        if (!list.childElementCount) {
            list.append(make("li", { class: "quiet" }, say("nothing")));
        }
    });
}

/* ---- the view ---- */

/* `change`: the module change.js; undefined: the page is read-only. */
export function view(change) {
    Object.assign(place, placeOf("keys"));
    const lists = make("div");
    const above = make("div", { class: "row" });
    const detail = make("div", { tabindex: "-1", onkeydown: (event) => {
        if (event.key === "Escape") {
            lists.querySelector("[aria-current]")?.focus();
        }
    } });
    const prefix = field("prefix", toText(place.prefix) ?? "");
    const contains = field("contains", toText(place.contains) ?? "");
    const separator = field("separator", place.separator, { size: "2", maxlength: "8" });
    const fail = (error) => detail.replaceChildren(make("p", { class: "bad", role: "alert" }, error.message));

    const list = (raw, text = "", deleted = false) => {
        if (raw !== place.prefix || text !== place.contains) {
            place.key = undefined;
            detail.replaceChildren();
        }
        Object.assign(place, { prefix: raw, contains: text });
        writeAddress();
        prefix.value = toText(raw) ?? "";
        contains.value = toText(text) ?? "";
        const folders = foldersOf(raw);
        above.replaceChildren(path(folders, open), ...change?.ofFolder(folders.at(-1), {
            created: reload, removed: () => list(folders.at(-2)), failed: fail,
        }) ?? []);
        const tree = make("ul", { class: "tree" });
        lists.replaceChildren(tree);
        if (text || deleted) {
            lists.append(find(tree, raw, { contains: text, deleted }, open));
        } else {
            fill(tree, { prefix: raw }, open).catch((error) =>
                error.isDenied?.() ? fillReadable(tree, raw, open) : Promise.reject(error)).catch(fail);
        }
    };
    const reload = (key) => {
        place.key = key;
        list(place.prefix, place.contains);
        show(key);
    };
    const show = (key) => {
        place.key = key;
        writeAddress();
        return valueView(key, change?.ofKey(() => reload(key))).then((shown) => {
            if (key !== place.key) { /* the user has navigated away in the meantime */
                return;
            }
            detail.replaceChildren(shown);
            detail.scrollIntoView({ block: "nearest" });
        }, fail);
    };
    const open = async (one, event) => {
        if (one.folder !== undefined) {
            list(one.folder);
        } else if (one.end !== undefined) {
            const tree = make("ul", { class: "tree" });
            lists.replaceChildren(tree);
            fill(tree, { prefix: "", ...one }, open).catch(fail);
        } else {
            lists.querySelector("[aria-current]")?.removeAttribute("aria-current");
            event.target.setAttribute("aria-current", "true");
            await show(one.key);
            if (event.detail === 0) { /* by keyboard; Escape goes back */
                detail.focus({ preventScroll: true });
            }
        }
    };
    list(place.prefix, place.contains);
    if (place.key !== undefined) {
        show(place.key);
    }
    return make("div", {},
        make("h1", {}, say("keys")),
        make("form", { onsubmit: (event) => {
            event.preventDefault();
            place.separator = separator.value;
            list(nameIn(prefix), nameIn(contains));
        } },
        make("label", { class: "grow" }, say("prefix"), prefix),
        make("label", { class: "grow" }, say("contains"), contains),
        make("label", {}, say("separator"), separator),
        make("button", { class: "main" }, say("show")),
        button(say("deletedKeys"), () => list(nameIn(prefix), nameIn(contains), true))),
        above, make("div", { class: "keys" }, lists, detail));
}
