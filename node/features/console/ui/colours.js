/* Colours for JSON and YAML. The functions return texts and elements whose concatenation is the input. */
import { make } from "./page.js";

const LITERAL = /^(?:true|false|null|~|[-+]?\d[\d.e+-]*)$/i;

function span(kind, text) {
    return make("span", { class: kind }, text);
}

/* `text` is valid JSON. */
export function json(text) {
    const parts = text.match(/"(?:[^"\\]|\\.)*"|[\s[\]{},:]+|[^\s"[\]{},:]+/g);
    return parts.map((part, at) => {
        if (part.startsWith('"')) {
            return span(parts[at + 1]?.trimStart().startsWith(":") ? "name" : "string", part);
        }
        return LITERAL.test(part) ? span("literal", part) : part;
    });
}

/* Splits a line of YAML: indentation with the dashes of lists, a name with its colon, and the rest. */
function partsOf(line) {
    const [indent] = /^[ \t]*(?:- +)*/.exec(line);
    const [name = ""] = /^(?:"[^"]*"|'[^']*'|[^\s"'#[{][^#]*?):(?=\s|$)/.exec(line.slice(indent.length)) ?? [];
    return [indent, name, line.slice(indent.length + name.length)];
}

/* True for several lines of which the first two with content are entries of a mapping or a list. */
export function isYaml(text) {
    const lines = text.slice(0, 5000).split("\n").filter((line) => !/^\s*(#|---|$)/.test(line)).slice(0, 2).map(partsOf);
    const isEntry = ([indent, name]) => name !== "" || indent.includes("-");
    return lines.length === 2 && isEntry(lines[0]) && (isEntry(lines[1]) || lines[1][0] !== "");
}

export function yaml(text) {
    let block = Infinity; /* lines that are indented more than this belong to a | or > */
    return text.split(/(?<=\n)/).flatMap((line) => {
        const [indent, name, rest] = partsOf(line);
        if (line.search(/\S/) > block || !line.trim()) {
            return span("string", line);
        }
        const quoted = /^\s*(?:"(?:[^"\\]|\\.)*"|'[^']*')/.exec(rest)?.[0].length ?? 0;
        const hash = rest.slice(quoted).search(/(?<!\S)#/);
        const value = hash < 0 ? rest : rest.slice(0, quoted + hash);
        block = /^[|>][-+\d]*$/.test(value.trim()) ? line.search(/\S/) : Infinity;
        return [indent, span("name", name), span(LITERAL.test(value.trim()) ? "literal" : "string", value),
            span("quiet", rest.slice(value.length))];
    });
}
