/* Addresses of prefixes and keys: #keys/PREFIX, #keys/PREFIX?TEXT for a search, and both with !KEY for the selected
 * key. So Back, reload and links work. */

const encode = (raw) => raw.replace(/[^\w./:~-]/g,
    (letter) => `%${letter.charCodeAt(0).toString(16).padStart(2, "0")}`);
const decode = (text) => text.replace(/%([0-9a-f]{2})/gi, (_, code) => String.fromCharCode(parseInt(code, 16)));

export function address(view, { prefix = "", contains = "", key }) {
    return `#${view}/${encode(prefix)}${contains && `?${encode(contains)}`}${key === undefined ? "" : `!${encode(key)}`}`;
}

/* The address of a key in the list of its folder. */
export function addressOf(key) {
    return address("keys", { prefix: key.slice(0, key.lastIndexOf("/") + 1), key });
}

/* The place that the address of this view names; null: it names none. */
export function placeOf(view) {
    const [, name, prefix, contains = "", key] = /^#(\w+)\/([^!?]*)(?:\?([^!]*))?(?:!(.*))?$/.exec(location.hash) ?? [];
    return name === view
        ? { prefix: decode(prefix), contains: decode(contains), key: key === undefined ? undefined : decode(key) }
        : null;
}
