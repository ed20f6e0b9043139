/* Functions that make elements of the page. Data of the store are always inserted as text, never as markup. */
import { fromText } from "./api.js";
import { capital, count, duration, say } from "./words.js";

const SHOWN_MAX = 50000; /* characters */

/* make("a", {href: "#", onclick: f}, "text", child, ...) */
export function make(tag, attributes = {}, ...children) {
    const element = document.createElement(tag);
    for (const [name, value] of Object.entries(attributes)) {
        if (name.startsWith("on")) {
            element.addEventListener(name.slice(2), value);
        } else if (name in element && typeof value !== "string") {
            element[name] = value;
        } else {
            element.setAttribute(name, value);
        }
    }
    element.append(...children.filter((child) => child !== null && child !== undefined));
    return element;
}

export function button(text, onclick, kind = "") {
    return make("button", { type: "button", class: kind, onclick }, text);
}

/* Inserts the beginning of a long text, because a browser needs many seconds for the lines of a large one, and a button
 * that inserts all of it. `colour` converts a text that is not long to elements. */
export function showText(element, text, colour) {
    element.textContent = text.slice(0, SHOWN_MAX);
    if (colour && text.length <= SHOWN_MAX) {
        element.replaceChildren();
        colour(text).forEach((part) => element.append(part));
    }
    if (text.length > SHOWN_MAX) {
        element.append("…\n", button(say("showAll", { size: bytes(text.length) }), () => {
            element.textContent = text;
        }));
    }
    return element;
}

/* An input for a name of a key. */
export function field(name, value, attributes = {}) {
    return make("input", { name, value, autocapitalize: "none", autocomplete: "off", spellcheck: "false", ...attributes });
}

/* The name in the input, without blanks at its ends, which come from pasted texts. */
export function nameIn(input) {
    return fromText(input.value.trim());
}

/* A row of buttons, one of which is pressed, at first the first one. `choose` gets its word. */
export function choices(ids, choose) {
    const press = (pressed) => {
        row.querySelectorAll("button").forEach((one, at) => one.setAttribute("aria-pressed", String(ids[at] === pressed)));
        choose(pressed);
    };
    const row = make("div", { class: "row" }, ...ids.map((id) => button(say(id), () => press(id))));
    press(ids[0]);
    return row;
}

export function facts(rows) {
    return make("dl", {}, ...rows.filter(([, value]) => value !== undefined).flatMap(
        ([name, value]) => [make("dt", {}, capital(name)), make("dd", {}, String(value))]));
}

/* `rows`: lists of texts and elements. `kind` "text": the columns are no numbers. */
export function table(titles, rows, kind = "") {
    return make("div", { class: "wide" }, make("table", { class: kind },
        make("tr", {}, ...titles.map((title) => make("th", { scope: "col" }, title))),
        ...rows.map((cells) => make("tr", {}, ...cells.map((cell, at) => make("td", { "data-title": titles[at] }, cell))))));
}

export function bytes(size) {
    const units = ["B", "kB", "MB", "GB", "TB"];
    let value = Number(size);
    let unit = 0;
    for (; value >= 1000 && unit < units.length - 1; unit++) {
        value /= 1000;
    }
    return `${count(value, value >= 10 || unit === 0 ? 0 : 1)} ${units[unit]}`;
}

export function quota(size, limit) {
    return make("label", {}, make("meter", { max: String(limit), value: String(size) }),
        say("ofQuota", { size: bytes(size), quota: bytes(limit) }));
}

/* A line chart of 15 minutes. The last point is the newest; null: there was no measurement. */
export function chart(title, points, show) {
    const space = "http://www.w3.org/2000/svg";
    const svg = document.createElementNS(space, "svg");
    const line = document.createElementNS(space, "polyline");
    const known = points.filter((point) => point !== null);
    const highest = Math.max(...known, 0) || 1;
    const power = 10 ** Math.floor(Math.log10(highest));
    const most = power * [1, 2, 4, 6, 8, 10].find((step) => step * power >= highest || step === 10);
    const last = known.length ? show(known.at(-1)) : "–";
    svg.setAttribute("class", "chart");
    svg.setAttribute("viewBox", "0 0 180 40");
    svg.setAttribute("preserveAspectRatio", "none");
    svg.setAttribute("role", "img");
    svg.setAttribute("aria-label", `${title}: ${last}`);
    line.setAttribute("points", points.map((point, at) =>
        point === null ? "" : `${180 - points.length + at + 1},${40 - 40 * point / most}`).join(" "));
    svg.append(line);
    const axis = (kind, labels) => make("div", { class: `axis ${kind}` }, ...labels.map((text) => make("span", {}, text)));
    return make("div", { class: "card" }, make("div", { class: "quiet" }, title), make("strong", {}, last),
        make("div", { class: "plot" }, axis("y", [show(most), show(most / 2), "0"]), svg,
            axis("x", [...[900, 600, 300].map((seconds) => `−${duration(seconds)}`), say("now")])));
}
