/* The view of users and roles. Only root may list them; others see themselves. */
import { behind, call, toName, userName } from "./api.js";
import { make, table } from "./page.js";
import { capital, say } from "./words.js";

const ALL = "\0";

function rangeOf(perm) {
    const from = atob(perm.key ?? "");
    const end = atob(perm.range_end ?? "");
    if (!end) {
        return toName(from);
    }
    if (end === ALL && (from === ALL || !from)) {
        return say("all");
    }
    return end === behind(from) ? `${toName(from)} …` : `${toName(from)} – ${end === ALL ? "" : toName(end)}`;
}

function rightsOf(role, perm = []) {
    const lines = role === "root" ? [say("everything")]
        : perm.map((one) => `${say(one.permType ?? "READ")}: ${rangeOf(one)}`);
    return make("ul", {}, ...lines.map((line) => make("li", {}, capital(line))));
}

async function names() {
    try {
        const [users, roles] = await Promise.all([call("auth/user/list"), call("auth/role/list")]);
        return { users: users.users ?? [], roles: roles.roles ?? [] };
    } catch (error) {
        if (!error.isDenied?.()) {
            throw error;
        }
        const { roles = [] } = await call("auth/user/get", { name: userName() });
        return { users: [userName()], roles };
    }
}

async function tables() {
    const { users, roles } = await names();
    const { enabled } = await call("auth/status");
    const userRows = users.map(async (name) => [name, ((await call("auth/user/get", { name })).roles ?? []).join(", ")]);
    const roleRows = roles.map(async (role) => [role, rightsOf(role, (await call("auth/role/get", { role })).perm)]);
    const card = async (titles, rows) => rows.length
        ? [make("section", { class: "card" }, table(titles, await Promise.all(rows), "text"))] : [];
    return [
        ...(enabled ? [] : [make("p", { class: "card finding info" }, make("span", { class: "badge" }, say("info")), " ", say("noAuth"))]),
        ...await card([say("user"), say("roles")], userRows),
        ...await card([say("role"), say("rights")], roleRows),
    ];
}

export function view() {
    const place = make("div");
    tables().then((shown) => place.replaceChildren(...shown), (error) => {
        place.replaceChildren(make("p", { class: "bad", role: "alert" }, error.message));
    });
    return make("div", {}, make("h1", {}, say("users")), place);
}
