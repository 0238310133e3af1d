// The URL's fragment names a view and holds its state, as in #segments/sports or #audience?all=sports. A link to
// the page therefore shows the same to somebody else, and nothing of it is sent to a server.
import { connection, get, hasStatus, learnRoles, may, Outage, send, usesToken } from "./api.js";
import { audienceView } from "./audience.js";
import { clusterView } from "./cluster.js";
import { failed, h, nameClass, sentence, show } from "./dom.js";
import { healthLine, noteStatus, otherNodes, watchHealth } from "./health.js";
import { pause } from "./pause.js";
import { changePlace, forgetPlaces, releasePlace, restorePlace } from "./place.js";
import "./repeats.js";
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
const patienceSeconds = 2; // for a refresh before the node is probed, and then for the probe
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
  const heading = h("h1", { class: nameClass(view.title), tabindex: -1 }, view.title);
  document.title = view.title + " · Headcount";
  part("main").replaceChildren(heading, ...view.content);
  heading.focus();
  show(trouble);
  restorePlace();
  keepFresh(view);
}

/** @param {View} view */
async function keepFresh(view) {
  refreshing.abort();
  const { signal } = (refreshing = new AbortController());
  while (view.refresh && !signal.aborted) {
    const finished = new AbortController();
    probeIfSlow(AbortSignal.any([signal, finished.signal]));
    const error = await view.refresh(signal).then(() => null, (e) => e);
    finished.abort();
    if (signal.aborted) return;
    if (error?.status === 401) return askForToken();
    if (error?.status === 403) return open({ title: "Not allowed", content: [failed(error)] });
    if (error?.status === 400) return open({ title: "This link is not valid", content: [failed(error)] });
    if (!error) refreshedAt = new Date().toLocaleTimeString();
    show(trouble, error ? aboutTrouble(error) : []);
    if (view.expensive) return;
    await pause(error ? refreshMs : view.refreshMs ?? refreshMs);
  }
}

/**
 * probeIfSlow tells a node that hangs from one that is busy with a refresh, which may rightly take many seconds.
 * @param {AbortSignal} signal ends with the refresh
 */
async function probeIfSlow(signal) {
  let hung = false;
  while (!signal.aborted) {
    await pause(patienceSeconds * 1000);
    const error = await send("healthz", { seconds: patienceSeconds, signal }).then(() => null, (e) => e);
    if (signal.aborted) return;
    const hangs = hasStatus(error, 0);
    if (hangs || hung) show(trouble, hangs ? aboutTrouble(error) : []);
    hung = hangs;
  }
}

/** @param {Error} error */
const aboutTrouble = (error) =>
  [`${sentence(error.message)}${refreshedAt && ` What you see is from ${refreshedAt}.`} Trying again.`, ...(error instanceof Outage ? otherNodes() : [])];

function route() {
  changePlace();
  const fragment = location.hash || links.find((a) => !a.hidden)?.hash || "#segments";
  const [, place = "", name, title, query] = fragment.match(/^(#([^/?]*)\/?([^?]*))\??(.*)/) ?? [];
  const state = new URLSearchParams(query);
  /** @type {Changed} */
  function changed(state) {
    if (current !== view) return; // a late reply, after the user has left
    history.replaceState(history.state, "", state.size ? `${place}?${state}` : place);
    releasePlace();
    keepFresh(view);
  }
  for (const a of links) a.ariaCurrent = a.hash === "#" + name ? "page" : null;
  healthLine.hidden = name === "cluster";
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
  forgetPlaces();
  noteStatus();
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
  if (seesCluster) watchHealth(signal);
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
connection.addEventListener("unauthorized", () => rolesKnown && askForToken());
addEventListener("storage", followToken);
addEventListener("pageshow", followToken); // the back button can bring a page back as it was left
addEventListener("hashchange", () => rolesKnown && route());
start();
