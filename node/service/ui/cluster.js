/* The view of the cluster: the members' status, requested every 5 seconds, and charts of the last 15 minutes. */
import { call, metrics, recent, statusOf } from "./api.js";
import * as findings from "./findings.js";
import * as load from "./load.js";
import * as quotas from "./quotas.js";
import { bytes, chart, facts, make, quota } from "./page.js";
import { count, duration, say } from "./words.js";

const STEP = 5000;

const seen = {
    members: [],       /* {id, name, address, version, isLearner, status, silentSeconds} */
    list: {},          /* the answer of findings/list */
    own: null,         /* status of the node that serves this page */
    alarms: [],
    answeredAt: Date.now(),
    needsLogin: false,
    changes: undefined,
    slow: [],          /* {id, cause, seconds} */
    recent: { requests: [], read_ms: [], sync_ms: [] },
};

export function state() {
    return seen;
}

/* ---- requests ---- */

function sum(numbers, name) {
    return numbers.filter((number) => number.name === name).reduce((total, number) => total + number.value, 0);
}

/* The value of a metric for each member: {id, cause, seconds}. */
function ofMembers(numbers, metric) {
    return numbers.filter(({ name }) => name === metric).map(({ labels, value }) => ({
        id: String(BigInt(`0x${/member="(\w+)"/u.exec(labels)[1]}`)),
        cause: /^cause="(\w+)"/u.exec(labels)?.[1],
        seconds: value,
    }));
}

async function lookAtMembers(numbers) {
    const own = await call("maintenance/status");
    const list = (await call("cluster/member/list", { linearizable: false })).members
        .sort((a, b) => (a.name ?? "").localeCompare(b.name ?? "", undefined, { numeric: true }));
    const [found, ...statuses] = await Promise.all([call("findings/list"), ...list.map((member) =>
        member.ID === own.header.member_id ? own : statusOf(member.ID).catch(() => null))]);
    const syncs = ofMembers(numbers, "cofre_member_fsync_seconds");
    seen.slow = ofMembers(numbers, "cofre_member_slow_seconds").filter((one) => one.seconds > 0);
    seen.members = list.map((member, at) => {
        const row = found.members?.find(({ id }) => id === member.ID) ?? {};
        return {
            id: member.ID,
            name: member.name || member.ID,
            address: member.peerURLs?.[0],
            version: [row.version, row.commit].filter(Boolean).join(" "),
            isLearner: Boolean(member.isLearner),
            status: statuses[at],
            syncSeconds: syncs.find(({ id }) => id === member.ID)?.seconds,
            silentSeconds: Number(row.silent_s ?? 0),
        };
    });
    seen.own = own;
    seen.list = found;
    seen.alarms = (await call("maintenance/alarm", { action: "GET" })).alarms ?? [];
}

export async function look() {
    try {
        const numbers = await metrics();
        seen.answeredAt = Date.now();
        seen.changes = sum(numbers, "etcd_server_leader_changes_seen_total");
        seen.recent = await recent();
        await Promise.all([load.look(), quotas.look()]);
        await lookAtMembers(numbers);
        seen.needsLogin = false;
    } catch (error) {
        seen.needsLogin = Boolean(error.needsLogin?.());
    }
}

export function begin(show) {
    const turn = async () => {
        await look();
        show();
        setTimeout(turn, STEP);
    };
    turn();
}

/* ---- the sentence at the top: the most urgent problem and its remedy ---- */

function seconds(since) {
    return Math.round((Date.now() - since) / 1000);
}

function milliseconds(value) {
    return `${count(value, value < 1 ? 2 : 1)} ms`;
}

function nameOf(member) {
    return seen.members.find(({ id }) => id === member)?.name;
}

function sentenceOfLost() {
    const lost = seen.members.filter(({ silentSeconds }) => silentSeconds);
    return say(seen.list.tolerated_failures > 0 ? "lostSome" : "lostLast", {
        names: lost.map(({ name }) => name).join(", "),
        time: duration(Math.max(...lost.map(({ silentSeconds }) => silentSeconds))),
    });
}

function sentenceOfNoLeader() {
    const voters = seen.members.filter(({ isLearner }) => !isLearner).length;
    return say("noLeader", { needed: Math.floor(voters / 2) + 1, count: voters });
}

/* A sentence with the values that the pattern finds in the cause; undefined: it does not match. */
function fromCause(id, pattern) {
    return (finding) => {
        const groups = pattern.exec(finding.cause)?.groups;
        return groups && say(id, { name: nameOf(finding.member_id), ...groups, percent: groups.percent ?? 0 });
    };
}

/* The findings that the page has in each of its languages. */
const translated = {
    waits_for_newer: fromCause("waitsForNewer", /wait for (?<names>.*), which .* since (?<since>.*) or earlier, at least (?<count>\d+)/u),
    no_majority: sentenceOfNoLeader,
    no_leader: sentenceOfNoLeader,
    corrupt: () => say("corrupt"),
    no_space: () => say("noSpace"),
    member_down: sentenceOfLost,
    member_unready: fromCause("mending", /: mending(, (?<percent>\d+) %)?/u),
    witness_unavailable: fromCause("noWitness", /: (?<cause>.*)/u),
    quota: fromCause("nearlyFull", /has (?<percent>\d+) %/u),
};

/* [CSS class, text]. The class is "bad", "warn" or "". */
export function sentence() {
    const { members, own, list } = seen;
    if (seen.needsLogin) {
        return ["warn", say("loginFirst")];
    }
    if (!own || Date.now() - seen.answeredAt > 3 * STEP) {
        return ["bad", say("noAnswer", { seconds: seconds(seen.answeredAt) })];
    }
    const first = list.findings?.find(({ name, severity }) => severity !== "info" && name !== "member_slow");
    if (first) {
        const isLast = first.name === "member_down" && !list.tolerated_failures;
        return [isLast ? "bad" : findings.classOf(first), translated[first.name]?.(first) ?? findings.inEnglish(first)];
    }
    const leader = nameOf(own.leader);
    const slow = seen.slow.map(({ id, cause, seconds: time }) =>
        say(`slow_${cause}`, { name: nameOf(id), time: milliseconds(1000 * time) }));
    const answering = say(members.length > 1 ? "allWell" : "alone", { count: members.length, leader });
    return [slow.length ? "warn" : "", [answering, ...slow].join(" ")];
}

/* ---- the view ---- */

function roleOf(member) {
    if (member.silentSeconds) {
        return say("noContact", { time: duration(member.silentSeconds) });
    }
    return say(member.id === seen.own.leader ? "leader" : member.isLearner ? "learner" : "follower");
}

function card(member, actions) {
    const status = member.status;
    const newest = Math.max(...seen.members.map((one) => Number(one.status?.raftIndex ?? 0)));
    return make("section", { class: "card", "data-member": member.name },
        make("strong", {}, member.name), " ",
        make("span", { class: member.silentSeconds ? "bad" : "quiet" }, roleOf(member)),
        facts([
            ["ID", BigInt(member.id).toString(16)],
            [say("peerUrl"), member.address],
            [say("version"), member.version || "–"],
            ...status ? [
                ["API", status.version],
                [say("revision"), status.header.revision],
                [say("size"), bytes(status.dbSize)],
                [say("inUse"), bytes(status.dbSizeInUse)],
                [say("lag"), say("entries", { count: newest - Number(status.raftAppliedIndex) })],
                [say("sync"), member.syncSeconds ? milliseconds(1000 * member.syncSeconds) : "–"],
            ] : [],
        ]),
        status || member.silentSeconds ? null : make("p", { class: "quiet" }, say("unknown")),
        status ? quota(status.dbSize, status.dbSizeQuota) : null,
        actions ? actions(member) : null);
}

export function view(actions) {
    return make("div", {},
        make("h1", {}, say("cluster")),
        make("div", { class: "cards" }, ...(seen.own ? seen.members : []).map((member) => card(member, actions))),
        seen.own ? findings.view(seen.list) : null,
        make("h2", {}, say("lately")),
        make("div", { class: "cards" },
            chart(say("requests"), seen.recent.requests, (value) => count(value, value < 10 ? 1 : 0)),
            chart(say("latency"), seen.recent.read_ms, milliseconds),
            chart(say("sync"), seen.recent.sync_ms, milliseconds)),
        quotas.view(),
        load.view(),
        make("div", { class: "card" }, facts([
            [say("changes"), seen.changes],
            [say("alarms"), seen.alarms.map(({ alarm }) => alarm).join(", ") || "–"],
        ])));
}
