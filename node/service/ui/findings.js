/* The list of findings. Its texts are those of the node, which has them in English only. */
import { make } from "./page.js";
import { capital, say } from "./words.js";

/* The CSS class of a severity. */
export function classOf(finding) {
    return { critical: "bad", warning: "warn" }[finding.severity] ?? "";
}

export function inEnglish(finding) {
    return `${capital(finding.cause)}; ${finding.consequence}. ${capital(finding.remedy)}`;
}

function item(finding) {
    const [advice, command] = finding.remedy.split("run: ");
    return make("div", { class: `card say ${classOf(finding)}`, "data-finding": finding.name },
        make("strong", {}, finding.cause), `: ${finding.consequence}.`,
        make("div", {}, capital(command ? `${advice}run: ` : advice), command ? make("code", {}, command) : ""));
}

/* `list`: the answer of findings/list. */
export function view(list) {
    return make("section", { "data-findings": "" },
        make("h2", {}, say("findings")),
        make("div", { lang: "en" }, make("p", {}, `${list.summary}.`), ...(list.findings ?? []).map(item)));
}
