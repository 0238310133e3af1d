// An audience as the builder holds it, and as the API's language and a link spell it.

/** @typedef {"all" | "any" | "none"} Group */
/** @typedef {Record<Group, string[]> & {day: string}} Audience The day is as in 2027-01-31, or "" if none is chosen. */

/** @type {Group[]} */
export const groups = ["all", "any", "none"];

/** @type {(state: URLSearchParams) => Audience} */
export function audienceOf(state) {
  const titles = (/** @type {Group} */ group) => [...new Set(state.getAll(group))].filter(Boolean);
  return { all: titles("all"), any: titles("any"), none: titles("none"), day: state.get("day") ?? "" };
}

/** @param {Audience} audience */
export function stateOf(audience) {
  const state = new URLSearchParams(groups.flatMap((group) => audience[group].map((title) => [group, title])));
  if (audience.day) state.set("day", audience.day);
  return state;
}

/**
 * quoted also escapes the control characters that JSON leaves alone. A link can bring them, and in a line that is pasted
 * into a terminal, DEL would erase the shell's opening quote.
 * @param {string} title
 */
const quoted = (title) => JSON.stringify(title).replace(/\p{Cc}/gu, (c) => "\\u00" + c.charCodeAt(0).toString(16));

/** @param {string} title */
const spelled = (title) => (/^[a-z0-9][\w.:/-]*$/i.test(title) && !/^(and|or|not)$/i.test(title) ? title : quoted(title));

/**
 * expressionOf returns "" for an audience that has no users to start from.
 * @param {Audience} audience
 */
export function expressionOf({ all, any, none }) {
  if (all.length + any.length === 0) return "";
  const either = any.map(spelled).join(" OR ");
  const grouped = any.length > 1 && all.length + none.length > 0 ? `(${either})` : either;
  return [...all.map(spelled), grouped, ...none.map((title) => "NOT " + spelled(title))].filter(Boolean).join(" AND ");
}

/** @type {(q: string) => string[]} */
const wordsOf = (q) => q.match(/"(?:[^"\\]|\\.)*"|[()]|[^\s()"]+/g) ?? [];

/** @type {(word: string) => string} */
const titleOf = (word) => (word.startsWith('"') ? JSON.parse(word) : word);

/**
 * excludedIn returns the titles that stand under an odd number of NOTs. The cluster refuses an expression that is malformed.
 * @param {string} q
 */
export function excludedIn(q) {
  /** @type {Set<string>} */
  const titles = new Set();
  const around = [false]; // for each open parenthesis, whether it is negated
  let negated = false; // the next title or parenthesis, within the innermost one
  const words = wordsOf(q);
  for (const [i, word] of words.entries()) {
    if (/^not$/i.test(word)) {
      if (i > 0 && !/^(and|or|not|\()$/i.test(words[i - 1])) return []; // "a NOT b", for which the cluster has better advice
      negated = !negated;
      continue;
    }
    const excludes = negated !== !!around.at(-1);
    if (word === "(") around.push(excludes);
    else if (word === ")") around.pop();
    else if (excludes && !/^(and|or)$/i.test(word)) titles.add(titleOf(word));
    negated = false;
  }
  return [...titles];
}

/**
 * parsed returns the audience of a valid expression, unless the builder cannot hold it.
 * @param {string} q
 * @returns {Audience | undefined}
 */
export function parsed(q) {
  const words = wordsOf(q);
  // The shape has a letter for each word: "a AND NOT b" is tANt.
  const shape = words.map((word) => (/^(and|or|not|[()])$/i.test(word) ? word[0].toUpperCase() : "t")).join("");
  if (!/^(t(Ot)+|(N?tA)*(N?t|\(t(Ot)*\))(AN?t)*)$/.test(shape)) return undefined;
  const state = new URLSearchParams();
  for (const [i, word] of words.entries()) {
    const group = shape[i - 1] === "N" ? "none" : shape[i - 1] === "O" || shape[i + 1] === "O" ? "any" : "all";
    if (shape[i] === "t") state.append(group, titleOf(word));
  }
  return audienceOf(state);
}
