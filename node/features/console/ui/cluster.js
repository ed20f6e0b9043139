/* The view of the cluster: the members' status, requested every 5 seconds, and charts of the last 15 minutes. */
import { call, metrics, recent, statusOf } from "./api.js";
import * as findings from "./findings.js";
import * as load from "./load.js";
import * as quotas from "./quotas.js";
import { bytes, chart, facts, make, quota } from "./page.js";
import { count, duration, milliseconds, say } from "./words.js";

const STEP = 5000;

const seen = {
    members: [],       /* {id, name, address, version, isLearner, isHealthy, lag, status, syncSeconds, silentSeconds} */
    list: {},          /* the response of findings/list */
    own: null,         /* status of the node that serves this page */
    hasLeader: true,   /* according to that node's metrics, which need neither a login nor a quorum */
    silentSince: null, /* the time of the first failed request for the metrics; null: the last one succeeded */
    error: null,       /* why the last request for the members failed */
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
            isHealthy: Boolean(row.is_healthy),
            /* Only a standby has it. Negative numbers: not known. */
            lag: row.lag && { revisions: Number(row.lag.revisions ?? 0), seconds: Number(row.lag.ms ?? 0) / 1000 },
            status: statuses[at],
            syncSeconds: syncs.find(({ id }) => id === member.ID)?.seconds,
            silentSeconds: Number(row.silent_s ?? 0),
        };
    });
    seen.own = own;
    seen.list = found;
}

/* None of these requests needs a quorum, so the page is as fast during an outage. */
export async function look() {
    const began = Date.now();
    const numbers = await metrics().catch(() => null);
    seen.silentSince = numbers ? null : seen.silentSince ?? began;
    if (!numbers) {
        return;
    }
    seen.hasLeader = sum(numbers, "etcd_server_has_leader") > 0;
    seen.changes = sum(numbers, "etcd_server_leader_changes_seen_total");
    try {
        [seen.recent] = await Promise.all([recent(), lookAtMembers(numbers), load.look(), quotas.look()]);
        seen.error = null;
    } catch (error) {
        seen.error = error;
    }
    seen.needsLogin = Boolean(seen.error?.needsLogin?.());
}

export function begin(show) {
    const turn = async () => {
        await look();
        show();
        setTimeout(turn, STEP);
    };
    turn();
}

/* ---- the status at the top of each page ---- */

/* A single failed request does not count. */
function isSilent() {
    return seen.silentSince !== null && Date.now() - seen.silentSince >= STEP;
}

/* False: the members and the findings are unknown, or outdated. */
function isCurrent() {
    return Boolean(seen.own) && !seen.error && !isSilent();
}

/* The most severe one is first. */
function currentFindings() {
    return isCurrent() ? seen.list.findings ?? [] : [];
}

/* A leader that has lost its quorum needs an election timeout to step down. */
function lacksLeader() {
    return !seen.hasLeader || currentFindings().some(({ name }) => name === "no_majority" || name === "no_leader");
}

/* The main site may still accept writes. */
function isCutOff() {
    return currentFindings().some(({ name }) => name === "standby_cut_off");
}

function summary() {
    const { list } = seen, members = seen.members.filter(({ lag }) => !lag), standbys = seen.members.filter(({ lag }) => lag);
    const health = (some) => ({ healthy: some.filter(({ isHealthy }) => isHealthy).length, count: some.length });
    const tolerated = lacksLeader() ? -1 : list.tolerated_failures ?? 0;
    return [
        say(list.has_witness ? "healthyAndWitness" : "healthyMembers", health(members)),
        ...standbys.length ? [say("healthyStandbys", health(standbys))] : [],
        say(tolerated < 0 ? "noWrites" : tolerated === 0 ? "survivesNone" : "survives", { count: tolerated }),
        ...list.last_backup ? [say("lastBackup", { time: duration(Number(list.last_backup_age_s ?? 0)) })] : [],
    ].join(" ");
}

/* [severity, title, text]. The severity is that of a finding, "good", or "" if nothing is known. */
export function verdict() {
    if (isSilent()) {
        return ["critical", say("noResponse"), say("noAnswer", { seconds: Math.round((Date.now() - seen.silentSince) / 1000) })];
    }
    if (isCutOff()) {
        return ["critical", say("cutOff"), say("cutOffHere")];
    }
    if (lacksLeader()) {
        return ["critical", say("noLeader"), isCurrent() ? summary() : say("noLeaderHere")];
    }
    if (seen.error) {
        return seen.needsLogin ? ["", "", say("loginFirst")] : ["warning", say("unknown"), seen.error.message];
    }
    if (!seen.own) {
        return ["", "", say("connecting")];
    }
    const worst = seen.list.tolerated_failures < 0 ? "critical" : currentFindings()[0]?.severity;
    return worst && worst !== "info" ? [worst, say(`verdict_${worst}`), summary()] : ["good", say("verdict_good"), summary()];
}

/* All findings, or only the title of the first one that needs action. */
export function findingCards(isAll) {
    const all = currentFindings();
    return (isAll ? all : all.filter(({ severity }) => severity !== "info").slice(0, 1)).map((one) => findings.card(one, seen, isAll));
}

/* ---- the view ---- */

function badgeOf(member) {
    if (!member.isHealthy) {
        return make("span", { class: "badge" }, say(member.silentSeconds ? "down" : "unhealthy"));
    }
    if (member.id === seen.own.leader && !lacksLeader()) {
        return make("span", { class: "badge leader" }, say("leader"));
    }
    return make("span", { class: "quiet" }, say(member.lag ? "standby" : member.isLearner ? "learner" : lacksLeader() ? "running" : "follower"));
}

function lagText({ revisions, seconds }) {
    return seconds < 0 ? say("unknownLag")
        : say("standbyLag", { count: revisions, time: seconds < 10 ? `${count(seconds, 1)} s` : duration(seconds) });
}

function card(member, actions) {
    const status = member.status;
    const newest = Math.max(...seen.members.map((one) => Number(one.status?.raftIndex ?? 0)));
    /* The findings about single members are warnings. */
    const severity = currentFindings().some(({ name }) => name === "no_majority") ? "critical" : "warning";
    return make("section", { class: `card member ${member.isHealthy ? "" : `failed ${severity}`}`, "data-member": member.name },
        make("div", { class: "title" }, make("strong", {}, member.name), badgeOf(member)),
        facts([
            [say("lastContact"), member.silentSeconds ? say("ago", { time: duration(member.silentSeconds) }) : undefined],
            [say("standbyBehind"), member.lag && lagText(member.lag)],
            ["ID", BigInt(member.id).toString(16)],
            [say("peerUrl"), member.address],
            [say("version"), member.version || "–"],
            ...status ? [
                ["API", status.version],
                [say("revision"), status.header.revision],
                [say("size"), bytes(status.dbSize)],
                [say("inUse"), bytes(status.dbSizeInUse)],
                [say("lag"), member.lag ? undefined : say("entries", { count: newest - Number(status.raftAppliedIndex) })],
                [say("sync"), member.syncSeconds ? milliseconds(1000 * member.syncSeconds) : "–"],
            ] : [],
        ]),
        status || member.silentSeconds ? null : make("p", { class: "quiet" }, say("unknown")),
        status ? quota(status.dbSize, status.dbSizeQuota) : null,
        actions && member.isHealthy ? actions(member) : null);
}

export function view(actions) {
    return make("div", {},
        make("h1", {}, say("members")),
        make("div", { class: "cards" }, ...(isCurrent() ? seen.members : []).map((member) => card(member, actions))),
        make("h2", {}, say("lately")),
        make("div", { class: "cards" },
            chart(say("requests"), seen.recent.requests, (value) => count(value, value < 10 ? 1 : 0)),
            chart(say("latency"), seen.recent.read_ms, milliseconds),
            chart(say("sync"), seen.recent.sync_ms, milliseconds)),
        quotas.view(),
        load.view(),
        make("div", { class: "card" }, facts([[say("changes"), seen.changes]])));
}
