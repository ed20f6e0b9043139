/* The view of the cluster: the members' status, requested every 5 seconds, and charts of the last 15 minutes. */
import { call, metrics, recent, statusOf } from "./api.js";
import * as load from "./load.js";
import { bytes, chart, facts, make, quota } from "./page.js";
import { count, say } from "./words.js";

const STEP = 5000;

const seen = {
    members: [],       /* {id, name, isLearner, status, hasContact, lostAt} */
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

/* Whether the node that serves this page has a connection to the member. */
function isConnected(numbers, id) {
    const hex = BigInt(id).toString(16);
    return numbers.some(({ name, labels, value }) =>
        name === "etcd_network_active_peers" && labels.includes(`Remote="${hex}"`) && value > 0);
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
    const statuses = await Promise.all(list.map((member) =>
        member.ID === own.header.member_id ? own : statusOf(member.ID).catch(() => null)));
    const syncs = ofMembers(numbers, "cofre_member_fsync_seconds");
    seen.slow = ofMembers(numbers, "cofre_member_slow_seconds").filter((one) => one.seconds > 0);
    seen.members = list.map((member, at) => {
        const old = seen.members.find(({ id }) => id === member.ID);
        const hasContact = Boolean(statuses[at]) || isConnected(numbers, member.ID);
        return {
            id: member.ID,
            name: member.name || member.ID,
            isLearner: Boolean(member.isLearner),
            status: statuses[at],
            syncSeconds: syncs.find(({ id }) => id === member.ID)?.seconds,
            hasContact,
            lostAt: hasContact ? 0 : old?.lostAt || Date.now(),
        };
    });
    seen.own = own;
    seen.alarms = (await call("maintenance/alarm", { action: "GET" })).alarms ?? [];
}

export async function look() {
    try {
        const numbers = await metrics();
        seen.answeredAt = Date.now();
        seen.changes = sum(numbers, "etcd_server_leader_changes_seen_total");
        seen.recent = await recent();
        await load.look();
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

function alarmed(kind) {
    return seen.alarms.some(({ alarm }) => alarm === kind);
}

function sentenceOfLost(lost, voters) {
    const down = lost.filter(({ isLearner }) => !isLearner).length;
    const spare = voters - Math.floor(voters / 2) - 1 - down;
    return [spare > 0 ? "warn" : "bad", say(spare > 0 ? "lostSome" : "lostLast", {
        names: lost.map(({ name }) => name).join(", "),
        seconds: seconds(Math.min(...lost.map(({ lostAt }) => lostAt))),
    })];
}

/* A member that replaces its damaged store reports that in the `errors` of its status. */
function mendingOf(status) {
    return status?.errors?.find((text) => text.startsWith("mending"));
}

/* The named groups of the first of the status's `errors` that matches. */
function errorOf(status, pattern) {
    return status?.errors?.map((text) => pattern.exec(text)).find(Boolean)?.groups;
}

/* [CSS class, text]. The class is "bad", "warn" or "". */
export function sentence() {
    const { members, own } = seen;
    const voters = members.filter(({ isLearner }) => !isLearner).length;
    const lost = members.filter(({ lostAt }) => lostAt);
    if (seen.needsLogin) {
        return ["warn", say("loginFirst")];
    }
    if (!own || Date.now() - seen.answeredAt > 3 * STEP) {
        return ["bad", say("noAnswer", { seconds: seconds(seen.answeredAt) })];
    }
    const newer = errorOf(own, /^the witness .* wait for (?<names>.*), which .* since (?<since>.*) or earlier, at least (?<count>\d+)/u);
    if (newer) {
        return ["bad", say("waitsForNewer", newer)];
    }
    if (!Number(own.leader ?? 0)) {
        return ["bad", say("noLeader", { needed: Math.floor(voters / 2) + 1, count: voters })];
    }
    if (alarmed("CORRUPT") || alarmed("NOSPACE")) {
        return ["bad", say(alarmed("CORRUPT") ? "corrupt" : "noSpace")];
    }
    const apart = own.errors?.find((text) => /separate cluster|copy of this node/u.test(text));
    if (apart) {
        return ["bad", apart];
    }
    if (lost.length) {
        return sentenceOfLost(lost, voters);
    }
    const mending = members.find(({ status }) => mendingOf(status));
    if (mending) {
        const { percent } = /, (?<percent>\d+) %/.exec(mendingOf(mending.status))?.groups ?? { percent: 0 };
        return ["warn", say("mending", { name: mending.name, percent })];
    }
    for (const { name, status } of members) {
        const witness = errorOf(status, /^the witness is not available[^:]*: (?<cause>.*)/u);
        if (witness) {
            return ["warn", say("noWitness", { name, ...witness })];
        }
    }
    const percent = Math.round(100 * own.dbSize / own.dbSizeQuota);
    if (percent >= 80) {
        return ["warn", say("nearlyFull", { percent })];
    }
    const nameOf = (member) => members.find(({ id }) => id === member)?.name;
    const leader = nameOf(own.leader);
    const slow = seen.slow.map(({ id, cause, seconds: time }) =>
        say(`slow_${cause}`, { name: nameOf(id), time: milliseconds(1000 * time) }));
    const answering = say(members.length > 1 ? "allWell" : "alone", { count: members.length, leader });
    return [slow.length ? "warn" : "", [answering, ...slow].join(" ")];
}

/* ---- the view ---- */

function roleOf(member) {
    if (!member.hasContact) {
        return say("noContact");
    }
    return say(member.id === seen.own.leader ? "leader" : member.isLearner ? "learner" : "follower");
}

function card(member, actions) {
    const status = member.status;
    const newest = Math.max(...seen.members.map((one) => Number(one.status?.raftIndex ?? 0)));
    return make("section", { class: "card", "data-member": member.name },
        make("strong", {}, member.name), " ",
        make("span", { class: member.hasContact ? "quiet" : "bad" }, roleOf(member)),
        status ? facts([
            [say("version"), status.version],
            [say("revision"), status.header.revision],
            [say("size"), bytes(status.dbSize)],
            [say("inUse"), bytes(status.dbSizeInUse)],
            [say("lag"), say("entries", { count: newest - Number(status.raftAppliedIndex) })],
            [say("sync"), member.syncSeconds ? milliseconds(1000 * member.syncSeconds) : "–"],
        ]) : make("p", { class: "quiet" }, member.hasContact ? say("unknown") : ""),
        status ? quota(status.dbSize, status.dbSizeQuota) : null,
        actions ? actions(member) : null);
}

export function view(actions) {
    return make("div", {},
        make("h1", {}, say("cluster")),
        make("div", { class: "cards" }, ...(seen.own ? seen.members : []).map((member) => card(member, actions))),
        make("h2", {}, say("lately")),
        make("div", { class: "cards" },
            chart(say("requests"), seen.recent.requests, (value) => count(value, value < 10 ? 1 : 0)),
            chart(say("latency"), seen.recent.read_ms, milliseconds),
            chart(say("sync"), seen.recent.sync_ms, milliseconds)),
        load.view(),
        make("div", { class: "card" }, facts([
            [say("changes"), seen.changes],
            [say("alarms"), seen.alarms.map(({ alarm }) => alarm).join(", ") || "–"],
        ])));
}
