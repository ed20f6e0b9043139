/* The cards of findings. The page words the common ones in its language, from their fields. The others, and those of
 * older members that send no fields, have the node's English texts. */
import { bytes, make } from "./page.js";
import { capital, duration, milliseconds, moment, say } from "./words.js";

function quotaValues({ used_bytes: used, limit_bytes: limit, growth_bytes_per_hour: growth }) {
    const hours = Number(growth) > 0 ? (limit - used) / growth : Infinity;
    return {
        percent: Math.round(100 * used / limit),
        quota: bytes(limit),
        forecast: hours < 365 * 24 ? say("fullIn", { growth: bytes(growth), time: duration(3600 * hours) }) : "",
    };
}

/* For each finding with texts in words.js: their values, or nothing if a field is missing. `id` selects other texts. */
const worded = {
    waits_for_newer: ({ newer }) => newer && {
        names: newer.members, count: newer.entries, since: moment(Number(newer.since_s), Number(newer.since_s)) || say("unknownTime"),
    },
    no_majority(_, { members }) {
        const down = members.filter(({ silentSeconds, isLearner }) => silentSeconds && !isLearner);
        return down.length > 0 && { names: down.map(({ name }) => name).join(", "), count: down.length };
    },
    no_leader: () => ({}),
    corrupt: () => ({}),
    no_space: () => ({}),
    member_down: (_, __, member) => member?.silentSeconds && !member.isLearner && { time: duration(member.silentSeconds) },
    member_unready: ({ repair }) => repair && { percent: repair.percent ?? 0 },
    member_slow(finding, { slow }) {
        const one = slow.find(({ id }) => id === finding.member_id);
        return one && { id: `slow_${one.cause}`, time: milliseconds(1000 * one.seconds) };
    },
    witness_unavailable: ({ witness_error: error }) => error && { error },
    quota: ({ store }) => store && quotaValues(store),
};

/* Commands are in backticks. */
function withCode(text) {
    return text.split("`").map((part, at) => at % 2 ? make("code", {}, part) : part);
}

/* `cluster`: the state of cluster.js. */
export function card(finding, cluster, hasAdvice = true) {
    const member = cluster.members.find(({ id }) => id === finding.member_id);
    const values = worded[finding.name]?.(finding, cluster, member);
    const [, remedy, command] = /^(.*run: )([^`]*)$/u.exec(finding.remedy) ?? [null, finding.remedy, ""];
    const sentence = (text) => cluster.members.some(({ name }) => text.startsWith(`${name} `)) ? text : capital(text);
    const [title, advice] = values
        ? ["", "_do"].map((end) => say(`${values.id ?? finding.name}${end}`, { name: member?.name, ...values }))
        : [sentence(finding.cause), `${sentence(finding.consequence)}. ${capital(remedy)}${command ? "" : "."}`];
    const language = values ? {} : { lang: "en" };
    return make("div", { class: `card finding ${finding.severity}`, "data-finding": finding.name },
        make("span", { class: "badge" }, say(finding.severity)), " ", make("strong", language, title),
        hasAdvice ? make("p", language, ...withCode(advice), " ", command ? make("code", {}, command) : null) : null);
}
