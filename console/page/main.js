import { get, token } from "./api.js";
import { clusterView } from "./cluster.js";
import { h, question, show } from "./dom.js";
import { segmentView } from "./segment.js";
import { segmentsView } from "./segments.js";
import { userView } from "./user.js";

/**
 * @typedef {object} View
 * @property {string} title
 * @property {import("./dom.js").Child[]} content
 * @property {() => Promise<unknown>} [refresh] is called again and again; what it throws is shown above the page
 * @property {() => void} [close]
 */

const part = (/** @type {string} */ selector) => /** @type {HTMLElement} */ (document.querySelector(selector));

const refreshMs = 2000;
const trouble = part("#trouble");
const signOut = part("#sign-out");
const links = [...part("nav").querySelectorAll("a")];
/** @type {View | undefined} */
let current;

/** @type {(view: View) => Promise<void>} */
async function open(view) {
  current?.close?.();
  current = view;
  const heading = h("h1", { tabindex: -1 }, view.title);
  document.title = view.title + " · Headcount";
  part("main").replaceChildren(heading, ...view.content);
  heading.focus();
  show(trouble);
  let shown = "";
  while (view === current && view.refresh) {
    const error = await view.refresh().then(() => null, (e) => e);
    if (view !== current) return;
    if (error?.status === 401) return open(tokenView());
    if (error?.status === 403) return open({ title: "Not allowed", content: [h("p", {}, error.message)] });
    if (!error) shown = ` What you see is from ${new Date().toLocaleTimeString()}.`;
    show(trouble, error ? `${error.message}.${shown} Trying again.` : []);
    await new Promise((wake) => setTimeout(() => requestAnimationFrame(wake), refreshMs)); // no frames in a hidden tab
  }
}

function route() {
  const [, name, title] = (location.hash || links.find((a) => !a.hidden)?.hash || "#segments").match(/^#([^/]*)\/?(.*)/) ?? [];
  for (const a of links) a.ariaCurrent = a.hash === "#" + name ? "page" : null;
  if (name === "cluster") open(clusterView());
  else if (name === "user") open(userView());
  else open(title ? segmentView(new URLSearchParams("t=" + title).get("t") ?? "") : segmentsView());
}

function tokenView() {
  const field = { id: "token", type: "password", pattern: "[ -~]+" };
  const form = question("Token", "Sign in", field, async (value) => {
    token.set(value.trim());
    await start();
    return [];
  });
  const why = token.get() ? "This node does not know that token." : "This cluster needs a token.";
  return { title: "Sign in", content: [h("p", {}, why + " Viewing segments requires the role read, and viewing the cluster requires the role monitor or operate."), form] };
}

// start finds out what the token may see.
async function start() {
  const [read, operate] = await Promise.all(["segments/count?limit=1", "cluster"].map((path) => get(path).then(() => 200, (e) => e.status)));
  for (const a of links) a.hidden = read === 401 || (!!token.get() && (a.hash === "#cluster" ? operate : read) === 403);
  signOut.hidden = !token.get();
  if (read === 401) open(tokenView());
  else route();
}

signOut.onclick = () => {
  token.set("");
  start();
};
addEventListener("hashchange", route);
start();
