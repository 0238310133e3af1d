// The URL's fragment names a view and holds its state, as in #segments/sports or #audience?all=sports. A link to
// the page therefore shows the same to somebody else, and nothing of it is sent to a server.
import { get, hasStatus, learnRoles, may, usesToken } from "./api.js";
import { audienceView } from "./audience.js";
import { clusterView } from "./cluster.js";
import { failed, h, sentence, show } from "./dom.js";
import { watchHealth } from "./health.js";
import { pause } from "./pause.js";
import { savedListView } from "./saved-list.js";
import { savedView } from "./saved-page.js";
import { segmentView } from "./segment.js";
import { segmentsView } from "./segments.js";
import { signInView } from "./sign-in.js";
import { token } from "./token.js";
import { userView } from "./user.js";

/**
 * @typedef {object} View
 * @property {string} title
 * @property {import("./dom.js").Child[]} content
 * @property {(signal: AbortSignal) => Promise<unknown>} [refresh] is called again and again, and what it throws is
 *   shown above the page. The signal tells it that its answer is outdated.
 * @property {boolean} [expensive] refresh is called only when the view's state changes
 * @property {number} [refreshMs] the pause after a refresh that succeeds, if it is not the usual one
 * @property {() => void} [close]
 */

/** @typedef {(state: URLSearchParams) => void} Changed A view reports its new state, and is refreshed at once. */

const part = (/** @type {string} */ selector) => /** @type {HTMLElement} */ (document.querySelector(selector));

const refreshMs = 2000;
const trouble = part("#trouble");
const signOut = part("#sign-out");
const links = [...part("nav").querySelectorAll("a")];

/** @type {View | undefined} */
let current;
let refreshedAt = "";
let refreshing = new AbortController();
let session = new AbortController(); // lasts as long as the token
let sessionToken = ""; // the token for which the screen was drawn
let rolesKnown = false;

/** @param {View} view */
function open(view) {
  current?.close?.();
  [current, refreshedAt] = [view, ""];
  const heading = h("h1", { tabindex: -1 }, view.title);
  document.title = view.title + " · Headcount";
  part("main").replaceChildren(heading, ...view.content);
  heading.focus();
  show(trouble);
  keepFresh(view);
}

/** @param {View} view */
async function keepFresh(view) {
  refreshing.abort();
  const { signal } = (refreshing = new AbortController());
  while (view.refresh && !signal.aborted) {
    const error = await view.refresh(signal).then(() => null, (e) => e);
    if (signal.aborted) return;
    if (error?.status === 401) return askForToken();
    if (error?.status === 403) return open({ title: "Not allowed", content: [failed(error)] });
    if (error?.status === 400) return open({ title: "This link is not valid", content: [failed(error)] });
    if (!error) refreshedAt = new Date().toLocaleTimeString();
    show(trouble, error ? `${sentence(error.message)}${refreshedAt && ` What you see is from ${refreshedAt}.`} Trying again.` : []);
    if (view.expensive) return;
    await pause(error ? refreshMs : view.refreshMs ?? refreshMs);
  }
}

function route() {
  const fragment = location.hash || links.find((a) => !a.hidden)?.hash || "#segments";
  const [, place = "", name, title, query] = fragment.match(/^(#([^/?]*)\/?([^?]*))\??(.*)/) ?? [];
  const state = new URLSearchParams(query);
  /** @type {Changed} */
  function changed(state) {
    if (current !== view) return; // a late reply, after the user has left
    history.replaceState(null, "", state.size ? `${place}?${state}` : place);
    keepFresh(view);
  }
  for (const a of links) a.ariaCurrent = a.hash === "#" + name ? "page" : null;
  part("#health").hidden = name === "cluster";
  const view = viewOf(name, title, state, changed);
  open(view);
}

/** @type {(name: string, title: string, state: URLSearchParams, changed: Changed) => View} */
function viewOf(name, title, state, changed) {
  if (name === "cluster") return clusterView();
  if (name === "user") return userView();
  if (name === "audience") return audienceView(state, changed);
  if (name === "audiences") return title ? savedView(decoded(title), state, changed) : savedListView(state, changed);
  return title ? segmentView(decoded(title), state, changed) : segmentsView(state, changed);
}

/** @param {string} text percent-encoded, unless somebody typed it */
function decoded(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/**
 * endSession replaces all that was drawn for a token, without waiting for the network.
 * @param {View} view
 */
function endSession(view) {
  session.abort();
  [sessionToken, rolesKnown] = [token.get(), false];
  for (const a of links) a.hidden = true;
  signOut.hidden = !sessionToken; // after a refusal, another tab's remembered token may be left
  open(view);
}

const askForToken = () => endSession(signInView(start));

/**
 * start offers nothing until the node has told the token's roles, and keeps asking for them.
 * @param {boolean} [stay] whether to remember the token for other tabs, unless the node refuses it
 */
function start(stay = false) {
  endSession({
    title: "Loading…",
    content: [],
    async refresh(signal) {
      await learnRoles(signal);
      if (stay && token.get()) token.remember();
      await beginSession();
    },
  });
}

// beginSession offers what the roles allow. Only a token that cannot read waits for the cluster's status, which is slow
// while a node is down.
async function beginSession() {
  const { signal } = (session = new AbortController());
  const [mayRead, mayMonitor] = [may("read"), may("monitor", "operate")];
  rolesKnown = true;
  for (const a of links) a.hidden = a.hash === "#cluster" ? usesToken() : !mayRead;
  if (mayRead) route();
  // A load balancer may block the status, whatever the roles are.
  const seesCluster = mayMonitor && await get("cluster", { signal }).then(() => true, (error) => !hasStatus(error, 403));
  if (signal.aborted) return;
  part('[href="#cluster"]').hidden = !seesCluster && usesToken();
  if (!mayRead) route();
  if (seesCluster) watchHealth(part("#health"), signal);
}

// followToken catches up with what other tabs have done to the token.
function followToken() {
  if (token.get() === sessionToken) return;
  if (token.get()) start();
  else askForToken();
}

signOut.onclick = () => {
  token.signOut();
  askForToken();
};
addEventListener("storage", followToken);
addEventListener("pageshow", followToken); // the back button can bring a page back as it was left
addEventListener("hashchange", () => rolesKnown && route());
start();
