// An audience as the builder holds it, and as the API's language and a link spell it.

/** @typedef {"all" | "any" | "none"} Group */
/** @typedef {{isHeldOut: boolean, percent: string, name: string}} Sample */
/**
 * @typedef {Record<Group, string[]> & {sample?: Sample, day: string}} Audience A group has titles, and what category returns. The day
 * is as in 2027-01-31, or "" if none is chosen.
 */

/** @type {Group[]} */
export const groups = ["all", "any", "none"];

const categoryMark = "\0"; // no title has a control character

/** @type {(prefix: string) => string} category returns what stands in a group for all segments with a prefix. */
export const category = (prefix) => categoryMark + prefix;

/** @type {(item: string) => string | undefined} prefixOf returns undefined for a title. */
export const prefixOf = (item) => (item.startsWith(categoryMark) ? item.slice(1) : undefined);

/** @type {(item: string) => string} labelOf returns an item of a group as a node names it. */
export const labelOf = (item) => (prefixOf(item) === undefined ? item : prefixOf(item) + "*");

/** @type {(state: URLSearchParams) => Audience} */
export function audienceOf(state) {
  /** @type {(group: Group) => string[]} */
  function items(group) {
    const all = [...state].map(([key, text]) => (key === group ? text : key === group + "*" ? category(text) : ""));
    return [...new Set(all)].filter(Boolean);
  }
  const percent = state.get("holdout") ?? state.get("sample");
  const sample = percent === null ? undefined : { isHeldOut: state.has("holdout"), percent, name: state.get("of") ?? "" };
  return { all: items("all"), any: items("any"), none: items("none"), sample, day: state.get("day") ?? "" };
}

/** @param {Audience} audience */
export function stateOf(audience) {
  const state = new URLSearchParams();
  for (const group of groups) {
    for (const item of audience[group]) state.append(prefixOf(item) === undefined ? group : group + "*", prefixOf(item) ?? item);
  }
  if (audience.sample) {
    state.set(audience.sample.isHeldOut ? "holdout" : "sample", audience.sample.percent);
    state.set("of", audience.sample.name);
  }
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
const spelledTitle = (title) => (/^[a-z0-9][\w.:/-]*$/i.test(title) && !/^(and|or|not)$/i.test(title) ? title : quoted(title));

/** @param {string} item */
function spelled(item) {
  const prefix = prefixOf(item);
  return prefix === undefined ? spelledTitle(item) : (prefix && spelledTitle(prefix)) + "*";
}

/** @param {Sample} sample If its percentage is no number, the node refuses the expression. */
const spelledSample = ({ isHeldOut, percent, name }) => `${isHeldOut ? "NOT " : ""}SAMPLE(${Number(percent || NaN)}%, ${quoted(name)})`;

/**
 * expressionOf returns "" for an audience that has no users to start from.
 * @param {Audience} audience
 */
export function expressionOf({ all, any, none, sample }) {
  if (all.length + any.length === 0) return "";
  const either = any.map(spelled).join(" OR ");
  const narrowing = [...none.map((item) => "NOT " + spelled(item)), ...(sample ? [spelledSample(sample)] : [])];
  const grouped = any.length > 1 && all.length + narrowing.length > 0 ? `(${either})` : either;
  return [...all.map(spelled), grouped, ...narrowing].filter(Boolean).join(" AND ");
}

// wordPattern finds samples, titles, categories, operators and parentheses. A node also takes U+0085 for a space.
const wordPattern = /sample[\s\x85]*\((?:"(?:[^"\\]|\\.)*"|[^)"])*\)|"(?:[^"\\]|\\.)*"\*?|[()]|[^\s\x85()"]+/gi;

const samplePattern = /^sample[\s\x85]*\(\s*([\d.]+)\s*%\s*,\s*(.*?)\s*\)$/i;

/** @type {(q: string) => string[]} */
const wordsOf = (q) => q.match(wordPattern) ?? [];

/** @type {(word: string) => string} */
const titleOf = (word) => (word.startsWith('"') ? JSON.parse(word) : word);

/** @type {(word: string) => string} */
const itemOf = (word) => (word.endsWith("*") ? category(titleOf(word.slice(0, -1))) : titleOf(word));

/**
 * withPrecedence adds the parentheses that an expression implies where it mixes AND and OR, so that "a OR b AND NOT c"
 * becomes "a OR (b AND NOT c)". It changes nothing else.
 * @param {string} q
 */
export function withPrecedence(q) {
  /** @typedef {{start?: number, end?: number, hasAnd?: boolean}} Operand of OR, with its offsets in q */
  /** @type {Operand[][]} For the whole and for each open parenthesis, the operands so far. */
  const levels = [[{}]];
  const everyLevel = [...levels];
  for (const { 0: word, index } of q.matchAll(wordPattern)) {
    if (word === ")" && levels.length > 1) levels.pop();
    const operands = levels[levels.length - 1];
    if (/^or$/i.test(word)) {
      operands.push({});
      continue;
    }
    const operand = operands[operands.length - 1];
    operand.start ??= index;
    operand.end = index + word.length;
    operand.hasAnd ||= /^and$/i.test(word);
    if (word === "(") {
      const inner = [{}];
      levels.push(inner);
      everyLevel.push(inner);
    }
  }
  const bare = everyLevel.filter((operands) => operands.length > 1).flat().filter((operand) => operand.hasAnd);
  const characters = q.split("");
  for (const { start = 0, end = 1 } of bare) {
    characters[start] = "(" + characters[start];
    characters[end - 1] += ")";
  }
  return characters.join("");
}

/**
 * parsed returns the audience of a valid expression, unless the builder cannot hold it.
 * @param {string} q
 * @returns {Audience | undefined}
 */
export function parsed(q) {
  const words = wordsOf(q);
  // The shape has a letter for each word: "a AND NOT b" is tANt, and a sample is s.
  const shape = words.map((word) => (/^(and|or|not|[()])$/i.test(word) ? word[0].toUpperCase() : samplePattern.test(word) ? "s" : "t")).join("");
  if (!/^(t(Ot)+|(N?tA)*(N?t|\(t(Ot)*\))(AN?t)*(AN?s)?)$/.test(shape)) return undefined;
  const audience = audienceOf(new URLSearchParams());
  for (const [i, word] of words.entries()) {
    const group = shape[i - 1] === "N" ? "none" : shape[i - 1] === "O" || shape[i + 1] === "O" ? "any" : "all";
    if (shape[i] === "t") audience[group].push(itemOf(word));
    const [, percent, name] = word.match(samplePattern) ?? [];
    if (name) audience.sample = { isHeldOut: group === "none", percent, name: titleOf(name) };
  }
  return audience;
}
