import { token } from "./token.js";

/** @type {string[]} The token's. No view that asks for them opens before the node has told them. */
let roles = [];

/** @type {string | undefined} */
let tokenName;

/** @param {AbortSignal} signal */
export async function learnRoles(signal) {
  ({ roles, name: tokenName } = await get("token", { signal }));
}

// proxyAddsToken reports whether the node sees a token although the page sends none, as behind a login proxy.
export const proxyAddsToken = () => !token.get() && !!tokenName;

// usesToken reports whether requests reach the node with a token, the user's or a proxy's.
export const usesToken = () => !!token.get() || proxyAddsToken();

/** @param {string[]} anyOf may reports whether the token has one of these roles. */
export const may = (...anyOf) => roles.some((role) => anyOf.includes(role));

// mayCurate reports whether the token may change saved audiences and watches.
export const mayCurate = () => may("write", "curate");

// live keeps a node that is cut off from passing old counts off as new ones.
export const live = "?max_age=5s";

/** @type {(name: string, value: string | null) => string} parameter continues a query, unless the value is empty. */
export const parameter = (name, value) => (value ? `&${name}=${encodeURIComponent(value)}` : "");

// scanSeconds is longer than a node allows a read that scans users.
export const scanSeconds = 40;

// writeSeconds is longer than a node takes to save an audience or begin a watch.
export const writeSeconds = 30;

// nodeURL is what the paths of the API follow: the node's address, with a proxy's path prefix if there is one.
export const nodeURL = location.origin + location.pathname.replace(/\/[^/]*$/, "");

/** @typedef {{code?: string, detail?: string, reasons?: string[], emptySegments?: string[], position?: number}} Problem the body of an error */

/** Failure is a request that did not succeed. Its message is a sentence for the user, without the full stop. */
export class Failure extends Error {
  /**
   * @param {string} message
   * @param {number} status the HTTP status, or 0 if no node has answered
   * @param {Problem} [problem]
   */
  constructor(message, status, problem) {
    super(message);
    this.status = status;
    this.problem = problem;
  }
}

/** @type {(error: unknown, ...statuses: number[]) => boolean} */
export const hasStatus = (error, ...statuses) => error instanceof Failure && statuses.includes(error.status);

/** Outage is a failure that is not about the request, and that may end by itself. */
export class Outage extends Failure {
  route = ""; // that has met it, or "" if nothing has answered
}

// The routes whose last request met an outage. "" stands for all of them, if nothing has answered.
const failing = new Set();

/**
 * connection tells of what concerns the whole page, whichever request finds it out: "recovery" when the outage of the route in its
 * detail has ended, and "unauthorized" when the node has refused the present token, or wants one.
 */
export const connection = new EventTarget();

/**
 * @typedef {object} Options
 * @property {number} [seconds] how long to wait for the whole reply
 * @property {AbortSignal} [signal] gives the request up: once it is aborted, no reply is returned
 * @property {object} [question] is sent as JSON, by POST unless a method is given
 * @property {string} [method]
 * @property {Record<string, string>} [headers]
 * @property {(bytes: number) => void} [arrived] is told the size of each part of the reply
 */

/**
 * get reads JSON from a path of the API. The caller states the reply's type.
 * @param {string} path
 * @param {Options} [options]
 * @returns {Promise<any>}
 */
export async function get(path, options) {
  const text = await (await send(path, options)).body.text();
  options?.signal?.throwIfAborted();
  return JSON.parse(text);
}

/**
 * send returns a reply once all of it has arrived, or throws a {@link Failure}.
 * @param {string} path
 * @param {Options} [options]
 */
export async function send(path, { seconds = 6, signal, question, method = question && "POST", headers, arrived } = {}) {
  const sent = token.get();
  if (sent) headers = { ...headers, Authorization: "Bearer " + sent };
  const [route] = path.split("?");
  if (route.includes("%2F")) headers = { ...headers, "Headcount-Path": "/" + route }; // the node refuses what a proxy has decoded
  const timeout = AbortSignal.timeout(seconds * 1000);
  let reply, body;
  try {
    reply = await fetch(path, { method, headers, body: JSON.stringify(question), signal: signal ? AbortSignal.any([signal, timeout]) : timeout });
    const meter = arrived && new TransformStream({ transform: (part, out) => (arrived(part.length), out.enqueue(part)) });
    body = await (meter ? new Response(reply.body?.pipeThrough(meter)) : reply).blob();
  } catch {
    if (reply) throw new Failure("The connection was lost before the whole reply had arrived", 0);
    if (!signal?.aborted) failing.add("");
    throw new Outage("Headcount does not answer", 0);
  }
  signal?.throwIfAborted();
  if (reply.ok) {
    for (const detail of ["", route]) if (failing.delete(detail)) connection.dispatchEvent(new CustomEvent("recovery", { detail }));
    return { body, headers: reply.headers };
  }
  if (reply.status === 401) refuse(sent);
  const isOutage = [502, 503, 504].includes(reply.status);
  if (isOutage) failing.add(route);
  const problem = problemIn(reply.headers.get("Content-Type") ?? "", await body.text());
  const said = problem?.detail ?? problem?.reasons?.join("; ");
  const message = said ?? `A proxy between you and Headcount answers with error ${reply.status}`;
  if (!isOutage) throw new Failure(message, reply.status, problem);
  // A node explains a 503 in an operator's terms.
  const outage = new Outage(said && reply.status === 503 ? `Headcount cannot do this at the moment. For your administrator: ${said}` : message, reply.status, problem);
  outage.route = route;
  throw outage;
}

/** @param {string} sent the token of a request that got 401, or "" */
function refuse(sent) {
  const isPresent = sent === token.get();
  if (sent) token.refuse(sent);
  if (isPresent) connection.dispatchEvent(new Event("unauthorized"));
}

/**
 * warningIn returns the warning of a download. The header has it in ASCII, as a quoted string of Go.
 * @param {Headers} headers
 */
export const warningIn = (headers) => headers.get("Headcount-Warning")?.slice(1, -1)
  .replace(/\\(?:u(\w{4})|U(\w{8})|(["\\]))/g, (_, short, long, plain) => plain ?? String.fromCodePoint(parseInt(short ?? long, 16)));

/**
 * problemIn finds a node's own words in the body of an error.
 * @param {string} type
 * @param {string} text
 * @returns {Problem | undefined}
 */
function problemIn(type, text) {
  if (type.startsWith("text/plain")) return { detail: text.trim() || undefined };
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
