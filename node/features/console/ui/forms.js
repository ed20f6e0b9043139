/* The forms in which a value is shown: JSON, YAML, text, hex. */
import { toHex, toText } from "./api.js";
import { isYaml } from "./colours.js";

/* Why the text is not JSON; "": it is. */
export function problemOf(text) {
    try {
        JSON.parse(text);
        return "";
    } catch (error) {
        return error.message;
    }
}

/* Formats valid JSON as text, because JSON.parse() rounds large numbers and drops repeated names. */
export function pretty(text) {
    const parts = text.match(/"(?:[^"\\]|\\.)*"|[[\]{},:]|[^\s"[\]{},:]+/g);
    const opens = (part) => part === "{" || part === "[";
    const closes = (part) => part === "}" || part === "]";
    let depth = 0;
    return parts.map((part, at) => {
        const isEmpty = closes(part) && opens(parts[at - 1]);
        depth += opens(part) - closes(part);
        const line = `\n${"  ".repeat(depth)}`;
        if (part === ":") {
            return ": ";
        }
        if (part === "," || opens(part) && !closes(parts[at + 1])) {
            return part + line;
        }
        return closes(part) && !isEmpty ? line + part : part;
    }).join("");
}

/* {json, yaml, text, hex}: a function for each form that the value has. */
export function formsOf(raw) {
    const text = toText(raw);
    const isJson = text !== null && !problemOf(text);
    return {
        ...(isJson ? { json: () => pretty(text) } : {}),
        ...(text !== null && !isJson && isYaml(text) ? { yaml: () => text } : {}),
        ...(text === null ? {} : { text: () => text }),
        hex: () => toHex(raw),
    };
}

export function plain(raw) {
    return Object.values(formsOf(raw))[0]();
}
