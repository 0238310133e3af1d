// The URL's fragment names a view and holds its state, as in #segments/sports or #audience?all=sports. A link to
// the page therefore shows the same to somebody else, and nothing of it is sent to a server.
import { get, learnRoles, usesToken } from "./api.js";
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
    history.replaceState(null, "", state.size ? `${place}?${state}` : place);
    if (current) keepFresh(current);
  }
  for (const a of links) a.ariaCurrent = a.hash === "#" + name ? "page" : null;
  part("#health").hidden = name === "cluster";
  if (name === "cluster") open(clusterView());
  else if (name === "user") open(userView());
  else if (name === "audience") open(audienceView(state, changed));
  else if (name === "audiences") open(title ? savedView(decoded(title), state, changed) : savedListView(state, changed));
  else if (title) open(segmentView(decoded(title), state, changed));
  else open(segmentsView(state, changed));
}

/** @param {string} text percent-encoded, unless somebody typed it */
function decoded(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function askForToken() {
  session.abort();
  for (const a of links) a.hidden = true;
  signOut.hidden = !token.get(); // another tab's remembered token may be left
  open(signInView(start));
}

/**
 * start finds out what the token may see. Only a token that cannot read waits for the cluster's status, which is slow
 * while a node is down.
 * @param {boolean} [stay] whether to remember the token for other tabs, unless the node refuses it
 */
async function start(stay = false) {
  session.abort();
  refreshing.abort(); // a late 401 for the previous token must not end this session
  const { signal } = (session = new AbortController());
  const status = (/** @type {string} */ path) => get(path, { signal }).then(() => 200, (e) => e.status);
  const [reading] = await Promise.all([status("segments/count?limit=1"), learnRoles(signal)]);
  if (signal.aborted) return;
  signOut.hidden = !token.get();
  if (reading === 401) return askForToken();
  if (stay && token.get()) token.remember();
  const refused = (/** @type {number} */ status) => status === 403 && usesToken();
  for (const a of links) a.hidden = a.hash === "#cluster" ? usesToken() : refused(reading);
  if (!refused(reading)) route();
  const monitoring = await status("cluster");
  if (signal.aborted) return;
  part('[href="#cluster"]').hidden = refused(monitoring);
  if (refused(reading)) route();
  if (monitoring !== 403) watchHealth(part("#health"), signal);
}

signOut.onclick = () => {
  token.signOut();
  start();
};
token.onChangeElsewhere(start);
addEventListener("hashchange", () => session.signal.aborted || route());
start();
