/* The page: navigation, language, login, and one of the views. */
import { login, logout, userName } from "./api.js";
import * as change from "./change.js";
import * as cluster from "./cluster.js";
import * as keys from "./keys.js";
import * as leases from "./leases.js";
import { button, make } from "./page.js";
import * as rights from "./rights.js";
import * as sizes from "./sizes.js";
import * as users from "./users.js";
import * as watch from "./watch.js";
import { current, languages, say, use } from "./words.js";

const settings = await readSettings();
const verdict = make("p", { role: "status" });
const findings = make("section", { "data-findings": "" });
const main = make("main");
const views = {
    cluster: clusterView,
    keys: () => keys.view(settings.writes ? change : undefined),
    watch: watch.view,
    leases: leases.view,
    sizes: sizes.view,
    users: users.view,
};

/* Retries until the node responds; until then the page shows the error. */
async function readSettings() {
    for (;;) {
        try {
            const answer = await fetch("settings.json", { signal: AbortSignal.timeout(5000) });
            return await answer.json();
        } catch (error) {
            document.body.textContent = error.message;
            await new Promise((go) => setTimeout(go, 1000));
        }
    }
}

function viewName() {
    const name = location.hash.slice(1).split("/")[0];
    return Object.hasOwn(views, name) ? name : "cluster";
}

function clusterView() {
    const { own } = cluster.state();
    if (!settings.writes || !own || !rights.isRoot()) {
        return cluster.view();
    }
    const view = cluster.view(change.ofMember(own.leader, own, () => refresh().then(render)));
    view.append(change.compact(own.header.revision));
    return view;
}

function loginForm() {
    const name = make("input", { name: "user", required: "", autocomplete: "username", autocapitalize: "none" });
    const password = make("input", { name: "password", type: "password", autocomplete: "current-password" });
    const problem = make("p", { class: "bad", role: "alert" });
    return make("form", { class: "card", onsubmit: async (event) => {
        event.preventDefault();
        try {
            await login(name.value.trim(), password.value);
            await refresh();
            render();
        } catch (error) {
            problem.textContent = error.message;
        }
    } },
    make("label", {}, say("user"), name), make("label", {}, say("password"), password),
    make("button", { class: "main" }, say("login")), problem);
}

function header() {
    const choice = make("select", { "aria-label": say("language"), onchange: () => {
        use(choice.value);
        render();
    } }, ...Object.entries(languages).map(([tag, name]) => make("option", { value: tag, lang: tag, selected: tag === current() }, name)));
    return make("header", {}, make("strong", {}, "cofre"),
        make("nav", {}, ...Object.keys(views).map((name) =>
            make("a", { href: `#${name}`, ...(name === viewName() ? { "aria-current": "page" } : {}) }, say(name)))),
        choice, userName() && !cluster.state().needsLogin ? button(`${say("logout")}: ${userName()}`, () => {
            logout();
            refresh().then(render);
        }) : null);
}

/* Equal content is not replaced, so that a selection stays and a screen reader does not repeat it. */
function update(element, children) {
    if (make("div", {}, ...children).innerHTML !== element.innerHTML) {
        element.replaceChildren(...children);
    }
}

function showStatus() {
    const [severity, title, text] = cluster.verdict();
    verdict.className = `card verdict ${severity}`;
    update(verdict, title ? [make("strong", {}, title), " ", make("span", {}, text)] : [text]);
    update(findings, cluster.findingCards(viewName() === "cluster"));
}

function showFrame() {
    showStatus();
    document.body.replaceChildren(header(), verdict, findings, main);
}

function render() {
    main.replaceChildren(cluster.state().needsLogin ? loginForm() : views[viewName()]());
    showFrame();
}

async function refresh() {
    await Promise.all([cluster.look(), rights.look()]);
    tick();
}

/* Shows the new status. A view in which the user may be typing or reading is not replaced. */
function tick() {
    const asks = Boolean(main.querySelector("input[type=password]"));
    showStatus();
    if (asks !== cluster.state().needsLogin) {
        render();
    } else if (viewName() === "cluster" && !asks && !main.querySelector(":focus:not(h1)")) {
        main.replaceChildren(clusterView());
    }
}

/* The permissions need a quorum, so the status does not wait for them. */
let onStatus = showStatus;
showFrame();
cluster.begin(() => onStatus());
await rights.look();
onStatus = tick;
addEventListener("hashchange", () => {
    rights.look(); /* for what is shown later */
    render();
    const title = main.querySelector("h1"); /* gets the focus of the link, which was replaced */
    if (title) {
        title.tabIndex = -1;
        title.focus({ preventScroll: true });
    }
});
render();
