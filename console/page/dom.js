// h makes an element. Children that are no elements become text, never markup.
export function h(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) element[name] = value;
    else element.setAttribute(name, value);
  }
  element.append(...children.flat());
  return element;
}

// show gives an element these children, which have no handlers. It changes only what differs, so that
// a refresh keeps the focus, the selection and a screen reader's place.
export function show(element, ...children) {
  const wanted = [...h("div", {}, ...children).childNodes];
  wanted.forEach((child, i) => {
    const old = element.childNodes[i];
    if (!old) element.append(child);
    else if (!old.cloneNode().isEqualNode(child.cloneNode())) old.replaceWith(child);
    else if (!old.isEqualNode(child)) show(old, ...child.childNodes);
  });
  while (element.childNodes.length > wanted.length) element.lastChild.remove();
}

const cellClass = (value) => (typeof value === "number" ? { class: "number" } : {});

export const row = (cells) => h("tr", {}, cells.map((c) => h("td", cellClass(c), typeof c === "number" ? c.toLocaleString() : c)));

export function table(name, headings, rows) {
  const head = h("tr", {}, headings.map((text, i) => h("th", cellClass(rows[0]?.[i]), text)));
  return h("div", { class: "table", role: "region", "aria-label": name, tabindex: 0 },
    h("table", {}, h("thead", {}, head), h("tbody", {}, rows.map(row))));
}

// question is a form with one field, and below it what answer makes of its value.
export function question(label, action, attributes, answer) {
  const input = h("input", { required: "", autocomplete: "off", spellcheck: "false", ...attributes });
  const result = h("div", { role: "status" });
  let asked = 0;
  async function onsubmit(event) {
    event.preventDefault();
    const mine = ++asked;
    show(result, "Asking…");
    const reply = await answer(input.value).catch((error) => h("p", { class: "bad" }, error.message));
    if (mine === asked) show(result, reply);
  }
  return h("div", {}, h("form", { onsubmit }, h("label", {}, label, input), h("button", {}, action)), result);
}

export const segmentLink = (title) => h("a", { href: "#segments/" + encodeURIComponent(title) }, title);
export const counted = (n, noun) => `${n.toLocaleString()} ${noun}${n === 1 ? "" : "s"}`;
export const instant = (seconds) => (seconds ? new Date(seconds * 1000).toLocaleString([], { dateStyle: "medium", timeStyle: "long" }) : "never");
