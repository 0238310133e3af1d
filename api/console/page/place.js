// What the user had done at each entry of the browser's history, so that Back and Forward lead to the same place. It includes user
// IDs, so it is kept only in memory: the browser writes its history to disk.

/**
 * @typedef {object} Place
 * @property {Map<string, string>} asked what was last submitted in a field, by the field's id
 * @property {{scrollY: number, height: number, link: string | null}} [left] how the view was left
 */

const placesMax = 100; // more than a browser's history has

/** @type {Map<string, Place>} By history.state, the least recently visited first. */
const places = new Map();

/** @type {Place} */
let here = { asked: new Map() };

const main = /** @type {HTMLElement} */ (document.querySelector("main"));
const linkWatcher = new MutationObserver(focusLink);

history.scrollRestoration = "manual"; // the browser would scroll before the view has its content

/** lastAsked returns what was submitted in a field at this place. */
export const lastAsked = (/** @type {string} */ id) => here.asked.get(id);

/** @type {(id: string, value: string) => void} */
export const noteAsked = (id, value) => void here.asked.set(id, value);

// changePlace leaves the view on the screen for the history's present entry. It precedes the making of that entry's view.
export function changePlace() {
  here.left = { scrollY, height: main.offsetHeight, link: main.querySelector("a:focus")?.getAttribute("href") ?? null };
  if (!history.state) history.replaceState(`${Math.random()}`, "");
  here = places.get(history.state) ?? { asked: new Map() };
  places.delete(history.state);
  places.set(history.state, here);
  if (places.size > placesMax) places.delete([...places.keys()][0]);
}

// restorePlace scrolls to where the view was left. Its content comes later, so the page keeps its old height until releasePlace.
export function restorePlace() {
  releasePlace();
  if (here.left) Object.assign(main.style, { minHeight: here.left.height + "px", overflowAnchor: "none" });
  scrollTo(0, here.left?.scrollY ?? 0);
  if (here.left?.link) linkWatcher.observe(main, { childList: true, subtree: true });
  focusLink();
}

export function releasePlace() {
  Object.assign(main.style, { minHeight: "", overflowAnchor: "" });
  linkWatcher.disconnect();
}

// focusLink gives the focus to the link by which the view was left, unless the user has moved it from the heading.
function focusLink() {
  if (!main.querySelector("h1:focus")) return linkWatcher.disconnect();
  [...main.querySelectorAll("a")].find((a) => a.getAttribute("href") === here.left?.link)?.focus({ preventScroll: true });
}

export function forgetPlaces() {
  places.clear();
  here = { asked: new Map() };
}
