/*
 * Calls of the node's JSON gateway. Keys and values are bytes. The page has them
 * as raw strings, with one character for each byte; btoa() and atob() convert
 * these to the gateway's base64 and back.
 */
import { capital, say } from "./words.js";

/* The user of the last login, and the token. The browser deletes them with the tab. */
let { user, token } = JSON.parse(sessionStorage.getItem("login") ?? '{"user":"","token":""}');

/* Errors of the node that users meet, and their texts in words.js. */
const KNOWN = Object.entries({
    loginFirst: /user name is empty|invalid auth token|auth store is old/,
    denied: /permission denied/,
    wrongLogin: /invalid user ID or password/,
    requestTooLarge: /too large|larger than max/i,
    noSpace: /database space exceeded/,
    unavailable: /no leader|timed out|leader changed|deadline exceeded/,
    isCompacted: /has been compacted/,
    unreachable: /^unreachable$/,
});

export class Refused extends Error {
    constructor(text) {
        const [kind] = KNOWN.find(([, pattern]) => pattern.test(text)) ?? [];
        super(kind ? say(kind) : capital(text.replace(/(rpc error: code = \w+ desc = |etcdserver: (mvcc: )?)/g, "")));
        this.kind = kind;
    }

    needsLogin() {
        return this.kind === "loginFirst";
    }

    isDenied() {
        return this.kind === "denied";
    }
}

function headers() {
    return token ? { Authorization: token } : {};
}

async function read(answer) {
    const text = await answer.text();
    let message;
    try {
        message = JSON.parse(text);
    } catch {
        throw new Refused(text.trim() || `HTTP ${answer.status}`);
    }
    if (!answer.ok || message.error) {
        throw new Refused(String(message.message || message.error?.message || message.error));
    }
    return message;
}

/* fetch() that retries a read once: browsers abort their requests when a network
 * interface of the machine appears or disappears. */
async function ask(url, options, isRead) {
    try {
        return await fetch(url, options);
    } catch (error) {
        if (!isRead || !(error instanceof TypeError)) {
            throw new Refused("unreachable");
        }
        await new Promise((go) => setTimeout(go, 300));
        return ask(url, options, false);
    }
}

export async function call(path, body = {}, wait = 10000) {
    return read(await ask(`/v3/${path}`, {
        method: "POST",
        headers: headers(),
        body: JSON.stringify(body),
        signal: AbortSignal.timeout(wait),
    }, /range$|status$|list$|timetolive$|get$|history$|leases$/.test(path) && !path.includes("delete")));
}

/* The status that another member returns; null: it did not respond. */
export async function statusOf(id) {
    const answer = await fetch(`status?member=${id}`, { headers: headers(), signal: AbortSignal.timeout(5000) });
    return answer.ok ? answer.json() : null;
}

export async function login(name, password) {
    logout();
    token = (await call("auth/authenticate", { name, password })).token;
    user = name;
    sessionStorage.setItem("login", JSON.stringify({ user, token }));
}

export function logout() {
    token = "";
    user = "";
    sessionStorage.removeItem("login");
}

export function userName() {
    return user;
}

/* Calls `take` with each message of a stream, until the stream ends or `signal`
 * aborts it. */
export async function stream(path, body, signal, take) {
    const answer = await fetch(`/v3/${path}`, {
        method: "POST", headers: headers(), body: JSON.stringify(body), signal,
    });
    if (!answer.ok) {
        await read(answer);
    }
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    let rest = "";
    for (;;) {
        const { done, value } = await reader.read();
        if (done) {
            return;
        }
        const lines = (rest + value).split("\n");
        rest = lines.pop();
        for (const line of lines.filter(Boolean)) {
            const message = JSON.parse(line);
            if (message.error) {
                throw new Refused(message.error.message);
            }
            take(message.result);
        }
    }
}

/* The load of the last 15 minutes, as ../recent.c has it. */
export async function recent() {
    const answer = await fetch("recent.json", { headers: headers(), signal: AbortSignal.timeout(5000) });
    return answer.json();
}

/* /metrics as a list of {name, labels, value}. */
export async function metrics() {
    const answer = await fetch("/metrics", { signal: AbortSignal.timeout(5000) });
    return [...(await answer.text()).matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)].map(
        ([, name, labels, value]) => ({ name, labels: labels || "", value: Number(value) }));
}

/* ---- bytes ---- */

export function fromBytes(bytes) {
    return Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");
}

export function fromText(text) {
    return fromBytes(new TextEncoder().encode(text));
}

export function toBytes(raw) {
    return Uint8Array.from(raw, (letter) => letter.charCodeAt(0));
}

/* Decodes UTF-8, the reverse of fromText(); null: the bytes are not text. */
export function toText(raw) {
    try {
        const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(toBytes(raw));
        return /[\0-\x08\x0e-\x1f]/.test(text) ? null : text;
    } catch {
        return null;
    }
}

/* As toText(); bytes that are not text become escapes such as \xff. */
export function toName(raw) {
    return toText(raw) ?? raw.replace(/[^\x20-\x7e]/g,
        (letter) => `\\x${letter.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

export function toHex(raw) {
    const lines = [];
    for (let at = 0; at < raw.length; at += 16) {
        const part = raw.slice(at, at + 16);
        const hex = Array.from(part, (letter) => letter.charCodeAt(0).toString(16).padStart(2, "0"));
        lines.push(`${at.toString(16).padStart(6, "0")}  ${hex.join(" ").padEnd(47)}  ${part.replace(/[^\x20-\x7e]/g, ".")}`);
    }
    return lines.join("\n");
}

/* The end of the range of all keys with this prefix; "\0": the end of the store. */
export function behind(prefix) {
    const kept = prefix.replace(/\xff+$/, "");
    return kept ? kept.slice(0, -1) + String.fromCharCode(kept.charCodeAt(kept.length - 1) + 1) : "\0";
}

export function range(prefix) {
    return { key: btoa(prefix || "\0"), range_end: btoa(behind(prefix)) };
}
