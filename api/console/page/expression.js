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

// wordPattern finds titles, operators and parentheses. A node also takes U+0085 for a space.
const wordPattern = /"(?:[^"\\]|\\.)*"|[()]|[^\s\x85()"]+/g;

/** @type {(q: string) => string[]} */
const wordsOf = (q) => q.match(wordPattern) ?? [];

/** @type {(word: string) => string} */
const titleOf = (word) => (word.startsWith('"') ? JSON.parse(word) : word);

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
