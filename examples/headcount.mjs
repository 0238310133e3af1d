// A Headcount client that needs only Node.js 26 or later. docs/CLIENTS.md has examples.
// The client and the writer come first, and HTTP last. All times are in seconds.

import net from "node:net";
import tls from "node:tls";

// The client

const RETRIED = [408, 429, 500, 502, 503, 504];

/** @typedef {{ID: string, segment: string, expiresIn?: string, remove?: boolean, order?: number | string}} Change */

/**
 * A request failed. If `unknown` is set, a write may have been applied, or may still be.
 * `code` is the node's code for the problem, "dropped" for a record that a Writer has not taken, or "".
 */
export class HeadcountError extends Error {
  /**
   * @param {string} detail
   * @param {boolean} unknown
   */
  constructor(detail, unknown, code = "") {
    super(detail);
    this.name = "HeadcountError";
    this.unknown = unknown;
    this.code = code;
  }
}

/**
 * Asks the nodes of one cluster.
 *
 * It keeps its connections open, and follows no redirect. When an attempt fails, it turns to the next URL, and waits for
 * Retry-After plus a backoff of up to 5 seconds. `attempts` bounds the attempts over all nodes.
 *
 *     no connection, 429, or a node's own 503     is retried
 *     a timeout, a broken connection, 408, 500,   is retried if the request is repeatable, and else fails with `unknown`
 *       502, 504, or any other 503
 *     any other 5xx                               fails with `unknown`
 *     a certificate that is not trusted           fails once no node is trusted
 *     any other error                             fails
 *
 * Reads, additions and removals with an order are repeatable. An error has `unknown` set if any attempt may have been applied.
 * After that, the caller must wait before an opposite write without an order: see docs/API.md#retries.
 */
export class Headcount {
  /**
   * @param {string[]} urls
   * @param {{token?: string, attempts?: number, timeout?: number, exactExpiries?: boolean}} options `timeout` is for each
   *   attempt. Keep it above the cluster's write.timeout. With `exactExpiries`, the nodes do not round the expiries of this
   *   client's writes to write.expiry_step. With postgres.lag_max, keep `timeout` above 8. Counting an audience may need 30.
   */
  constructor(urls, { token = "", attempts = 8, timeout = 10, exactExpiries = false } = {}) {
    token = token?.trim() ?? "";
    if (!Array.isArray(urls) || urls.length === 0) throw new TypeError('give an array of URLs, such as ["http://127.0.0.1:8000"]');
    if (/[^ -~]/.test(token)) throw new TypeError("the token has a line break or another character that no token has");
    const fields = (token ? `Authorization: Bearer ${token}\r\n` : "") + (exactExpiries ? "Headcount-Exact: true\r\n" : "");
    this.attempts = attempts;
    /** @internal */
    this.nodes = new Nodes(urls, fields, timeout);
  }

  /**
   * Adds or renews a membership, and returns the version of the write.
   * @param {string} user
   * @param {string} segment
   * @param {string} expiresIn a duration such as "30d", or "never"
   * @param {number | string} [order] the time or the sequence number of the event
   */
  add(user, segment, expiresIn, order) {
    return this.#write({ ID: user, segment, expiresIn, order });
  }

  /**
   * Ends a membership, and returns the version of the write.
   * @param {string} user
   * @param {string} segment
   * @param {number | string} [order]
   */
  remove(user, segment, order) {
    return this.#write({ ID: user, segment, remove: true, order });
  }

  /** @param {Change} body */
  async #write(body) {
    const ordered = body.order !== undefined;
    // Without an order, a second removal would also end a membership that was added in between.
    return (await this.request(ordered ? "/users?order_by=order" : "/users", { body, repeatable: ordered || !body.remove })).version;
  }

  /**
   * Ends all memberships of a user, and returns the version of the write.
   * @param {string} user
   * @param {{suppress?: string}} options With `suppress`, which is a duration or "never", the cluster ignores new memberships
   *   of the user for that long.
   */
  async erase(user, options = {}) {
    const { suppress, ...others } = options;
    if (typeof options !== "object" || Object.keys(others).length > 0) {
      throw new TypeError('nobody was erased: give the options as { suppress: "never" }');
    }
    const query = suppress === undefined ? "" : `?suppress=${encodeURIComponent(suppress)}`;
    return (await this.#call("DELETE", `/users${query}`, { body: { IDs: [user] }, repeatable: false })).version;
  }

  /**
   * Counts a segment. With the version of a write, the count includes that write.
   * @param {string} segment
   * @returns {Promise<number>}
   */
  async count(segment, minVersion = "") {
    let path = `/segments/${encodeURIComponent(segment)}/count`;
    if (segment.includes("/")) { // some proxies would make another path of it
      const { reply } = await this.request(`/segments/count?limit=1&prefix=${encodeURIComponent(segment)}`, { repeatable: true, minVersion });
      if (reply[0]?.title === segment) return reply[0].usersCount;
      // A list omits a segment that the token may not read, and an audience refuses it.
      path = `/audience/count?q=${encodeURIComponent(JSON.stringify(segment))}`;
    }
    return (await this.request(path, { repeatable: true, minVersion })).reply.usersCount;
  }

  /**
   * Returns the user's segments, each with its expiry in Unix seconds. Gives up after `within` seconds.
   * That time covers all attempts, from resolving the name to the last byte of the reply. The result includes every
   * acknowledged write. For a local lookup, which may be stale, use `request`.
   *
   * An erased user has no segments, even after an opt-out: see docs/ERASING.md#3-exclude-it-in-lookups.
   * @param {string} user
   * @param {{minVersion?: string, within?: number}} options
   * @returns {Promise<Map<string, number>>}
   */
  async lookup(user, { minVersion, within } = {}) {
    const { reply } = await this.#call("POST", "/users/lookup", { body: { IDs: [user] }, repeatable: true, minVersion, within });
    /** @type {{title: string, expiredSegment: number}[]} */
    const segments = reply.users[0].segments;
    return new Map(segments.map(({ title, expiredSegment }) => [title, expiredSegment]));
  }

  /** @typedef {{body?: object, repeatable: boolean, minVersion?: string, within?: number}} RequestOptions */

  /**
   * Sends a GET, or a POST if there is a body. Returns the reply and its version.
   * `repeatable` says whether it may be sent again after an unknown outcome. After a bulk request, check `rejected`. After a
   * 4xx, some of its records may be applied, although `unknown` is not set.
   * @param {string} path
   * @param {RequestOptions} options
   */
  async request(path, options) {
    return this.#call(options.body === undefined ? "GET" : "POST", path.replace(/[^!-~]+|["<>]/g, encodeURI), options);
  }

  /** Closes the idle connections to the client's URLs. The client can still be used, and its writers stay open. */
  close() {
    this.nodes.close();
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {RequestOptions} options
   * @returns {Promise<{reply: any, version: string}>}
   */
  async #call(method, path, { body, repeatable, minVersion, within = Infinity }) {
    let fields = "Content-Type: application/json\r\n";
    if (minVersion) fields += `Headcount-Min-Version: ${encodeURI(minVersion)}\r\n`;
    const request = { method, path, fields, body: JSON.stringify(body) ?? "" };
    if (!(within > 0)) throw new HeadcountError("no time was left for a request", false);
    const deadline = now() + within;
    /** @type {Attempt[]} */
    const failures = [];
    for (;;) {
      const attempt = await this.nodes.attempt(request, deadline - now());
      if (attempt.succeeded) return { reply: attempt.reply, version: attempt.fields.get("headcount-version") ?? "" };
      failures.push(attempt);
      const unknown = failures.some((failure) => failure.unknown);
      const pause = attempt.pause(failures.length);
      const isSafe = repeatable || !unknown;
      if (!isSafe || !this.nodes.mayPass(failures) || failures.length >= this.attempts || now() + pause >= deadline) {
        throw new HeadcountError(attempt.detail, unknown, attempt.code);
      }
      await sleep(pause);
    }
  }
}

/** The nodes of a client, which it asks in turn. */
class Nodes {
  #turn = 0; // the index of the node to ask, which stays for as long as that node works
  #all;
  #fields;
  #timeout;

  /**
   * @param {string[]} urls
   * @param {string} fields lines of the head of every request
   * @param {number} timeout of an attempt
   */
  constructor(urls, fields, timeout) {
    this.#all = urls.map((url) => new Endpoint(url));
    this.#fields = fields;
    this.#timeout = timeout;
    this.count = urls.length;
  }

  /**
   * Sends a request once. After a failure that may pass, the next node has its turn.
   * @param {HttpRequest} request
   * @param {number} left the time until the caller's deadline
   * @param {AbortSignal} [signal]
   */
  async attempt(request, left, signal) {
    const turn = this.#turn;
    const attempt = new Attempt(this.#all[turn]);
    const connection = attempt.node.connect();
    const giveUp = () => connection.abort(new Error("timed out"));
    const timer = after(Math.min(this.#timeout, left), giveUp); // it also keeps the process alive
    signal?.addEventListener("abort", giveUp);
    try {
      if (connection.opening) await connection.opening;
      attempt.unknown = true;
      attempt.read(await connection.exchange(attempt.node.format(request, this.#fields)));
    } catch (error) {
      attempt.detail = `${attempt.node.url}: ${describe(error)}`;
      attempt.untrusted = connection.isUntrusted;
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", giveUp);
    }
    if (attempt.mayPass) this.#turn = (turn + 1) % this.count;
    return attempt;
  }

  /**
   * Says whether another attempt may succeed. If no node is trusted, the fault lies with the client's authorities.
   * @param {Attempt[]} failures
   */
  mayPass(failures) {
    const untrusted = new Set(failures.filter((failure) => failure.untrusted).map((failure) => failure.node));
    return failures[failures.length - 1].mayPass && untrusted.size < this.count;
  }

  close() {
    for (const node of this.#all) node.close();
  }
}

/** What came of sending a request to one node. */
class Attempt {
  status = 0; // 0: there was no reply
  /** @type {Map<string, string>} */
  fields = new Map();
  /** @type {any} the document of a node */
  reply;
  detail = ""; // of a failure
  code = "";
  unknown = false;
  untrusted = false; // the node's certificate; waiting does not help

  /** @param {Endpoint} node */
  constructor(node) {
    this.node = node;
  }

  /** @param {HttpResponse} response */
  read({ status, fields, body }) {
    const isProblem = fields.get("content-type")?.startsWith("application/problem+json");
    if (isProblem || status === 200 || status === 201) this.reply = JSON.parse(body);
    this.status = status;
    this.fields = fields;
    // Only Headcount's own 503 says that nothing was applied. A proxy may have forwarded the request.
    this.unknown = status === 408 || (status >= 500 && !(status === 503 && isProblem));
    if (!this.succeeded) {
      this.detail = `${this.node.url}: ${status} ${body}`;
      this.code = this.reply?.code ?? "";
    }
  }

  get succeeded() {
    return this.status === 200 || this.status === 201;
  }

  get mayPass() {
    return this.status === 0 || RETRIED.includes(this.status);
  }

  /**
   * Returns how long to wait after this attempt, which is the last of so many failures.
   * @param {number} failures
   */
  pause(failures) {
    const backoff = (0.5 + Math.random() / 2) * Math.min(0.05 * 2 ** failures, 5);
    return backoff + (Number(this.fields.get("retry-after")) || 0);
  }
}

/**
 * Returns the text of an error, or of its parts: Node.js gives one for each address of a name.
 * @param {unknown} error
 * @returns {string}
 */
function describe(error) {
  if (error instanceof AggregateError) return error.errors.map(describe).join(", ");
  return error instanceof Error ? error.message : String(error);
}

// The writer

const NAME_LENGTH_MAX = 128;
const BATCH_RECORDS_MAX = 10_000;
const BATCH_LENGTH_MAX = 1_000_000; // nginx takes 1 MiB by default
const CHUNK_RECORDS_MAX = 500; // a node takes or refuses so many as a whole
const LATE_SECONDS_DEFAULT = 25; // for which an attempt that was given up may still take effect
const PAUSE_SECONDS_MAX = 5; // one node may ask for more, while another is back sooner
const FIRST_ATTEMPT_SECONDS = 1; // for which a record may wait for its first attempt, however short retryFor is
const TICK_SECONDS = 0.1; // how often a writer that pauses looks for new removals, and for records to give up
const NO_ROOM = ["memory-full", "disk-full"]; // the codes that refuse additions while removals go on
const RESOLVED = Promise.resolve();
const APPLIED = ["created", "renewed", "unchanged", "expired", "deleted", "absent"]; // the counts of a bulk reply

/**
 * A record that a writer holds.
 * @typedef {object} Entry
 * @property {string} line
 * @property {boolean} isRemoval
 * @property {number} taken when it was taken, or last repeated
 * @property {boolean} unknown it may have been applied
 */

/**
 * Collects additions and removals, and sends them in the background.
 *
 * It has one request under way at a time, so the records of a membership take effect in the order in which it took them. A
 * record that repeats the last one of its membership within a batch is left out.
 *
 * A batch is sent after `interval`, or once it has 10,000 records or about 1 MB. Records with and without an order cannot
 * share a request, so give an order to all records or to none. Those with an order never wait after an unknown outcome.
 *
 * A lost reply, 408, 429, 500 and 502 to 504 are retried, also for removals. The writer tries all URLs before it pauses, for
 * five seconds at most. A record is given up `retryFor` after its batch was due, even if it has only waited behind others.
 * But an attempt that has begun runs to its end, and a record may always wait a second for its first attempt.
 *
 * While the cluster has no memory or disk for additions, removals overtake them. An addition that would then undo its
 * removal is given up. The cluster ignores an addition whose user was erased after the writer took it, as it may one that
 * was taken in the same batch, or within two seconds after the erasure. That is not reported.
 */
export class Writer {
  #recordsMax;
  #dropWhenFull;
  #backlog;
  #sender;
  #closed = false;

  /**
   * @param {Headcount} client
   * @param {(record: Change, error: HeadcountError) => void} failed is called once for each record that is rejected,
   *   dropped, not applied, or of unknown outcome. It must not use the writer.
   * @param {{interval?: number, recordsMax?: number, dropWhenFull?: boolean, retryFor?: number}} options
   */
  constructor(client, failed, { interval = 0.1, recordsMax = 100_000, dropWhenFull = false, retryFor = 120 } = {}) {
    if (!client?.nodes || typeof failed !== "function") throw new TypeError("give a Headcount, and a function for the records that fail");
    if (!(interval >= 0 && recordsMax >= 1 && retryFor >= 0)) throw new TypeError("give a recordsMax of 1 or more, and no negative times");
    this.#recordsMax = recordsMax;
    this.#dropWhenFull = dropWhenFull;
    const batchMax = Math.min(BATCH_RECORDS_MAX, recordsMax / 2); // one batch can fill while another is sent
    this.#backlog = new Backlog(failed, interval, batchMax, () => this.#sender.run());
    this.#sender = new Sender(client.nodes, this.#backlog, retryFor);
  }

  /**
   * Takes a membership to be added or renewed. The promise waits only for room, if the writer is full and does not drop.
   * For callers that do not await it, the writer takes up to twice recordsMax, and then drops.
   * @param {string} user
   * @param {string} segment
   * @param {string} expiresIn
   * @param {number | string} [order] the time or the sequence number of the event
   */
  add(user, segment, expiresIn, order) {
    return this.#write({ ID: user, segment, expiresIn, order });
  }

  /**
   * Takes a membership to be ended.
   * @param {string} user
   * @param {string} segment
   * @param {number | string} [order]
   */
  remove(user, segment, order) {
    return this.#write({ ID: user, segment, remove: true, order });
  }

  /** Waits until each record taken so far is committed or reported, and returns their version. */
  async flush() {
    await this.#backlog.flush();
    return this.#sender.version;
  }

  /**
   * Flushes, and drops all later records. After `timeout` seconds, it ends the present attempt, and reports the records that
   * are left.
   */
  async close(timeout = Infinity) {
    this.#closed = true;
    const timer = after(timeout, () => this.#sender.abort());
    await this.flush();
    clearTimeout(timer);
  }

  /** @param {Change} record */
  #write(record) {
    const held = this.#backlog.held;
    const kind = record.remove ? 1 : 0;
    const before = held[kind];
    try {
      this.#take(record);
    } catch (error) {
      this.#backlog.report(record, error instanceof HeadcountError ? error : new HeadcountError(String(error), false));
    }
    const needsRoom = held[kind] > before && held[kind] > this.#recordsMax; // not if it has failed or was folded
    return needsRoom ? this.#awaitRoom(kind) : RESOLVED;
  }

  /** @param {number} kind */
  async #awaitRoom(kind) {
    while (this.#backlog.held[kind] > this.#recordsMax) await this.#backlog.nextRelease();
  }

  /**
   * Puts a record into the backlog, or throws why it cannot.
   * @param {Change} record
   */
  #take(record) {
    if (this.#closed) throw new HeadcountError("dropped, because the writer is closed", false, "dropped");
    const line = JSON.stringify(record);
    if (line.length > NAME_LENGTH_MAX && Object.values(record).some((value) => String(value).length > NAME_LENGTH_MAX)) {
      throw new HeadcountError("a value of the record is longer than 128 characters", false);
    }
    if (this.#backlog.fold(record, line)) return;
    if (this.#backlog.held[record.remove ? 1 : 0] >= (this.#dropWhenFull ? 1 : 2) * this.#recordsMax) {
      throw new HeadcountError("dropped, because the writer is full", false, "dropped");
    }
    this.#backlog.put(record, line);
  }
}

/** Records that can go into one request. They leave it when they are settled, which is committed or reported. */
class Batch {
  /** @type {Entry[]} */
  entries = [];
  length = 0; // of all lines, while it is open
  /** @type {(() => void)[]} the flushes that are done with it */
  flushes = [];
  recordsPerRequest = BATCH_RECORDS_MAX;
  /** @type {Attempt[]} since the last success */
  failures = [];
  pausedUntil = -Infinity;

  /**
   * @param {boolean} isOrdered
   * @param {number} due when it has waited long enough for further records
   */
  constructor(isOrdered, due) {
    this.isOrdered = isOrdered;
    this.due = due;
  }

  /** @param {boolean} isRemoval */
  has(isRemoval) {
    return this.entries.some((entry) => entry.isRemoval === isRemoval);
  }

  /** @param {Entry[]} entries */
  discard(entries) {
    const gone = new Set(entries);
    this.entries = this.entries.filter((entry) => !gone.has(entry));
  }
}

/** @type {Set<Backlog>} those that have records */
const backlogs = new Set();

// A process stays alive while a writer has records, except after process.exit or an exception. A worker of cluster calls
// process.exit when its primary ends.
process.on("exit", () => {
  for (const backlog of backlogs) backlog.abandon();
});

/** The records that a Writer holds, in batches. */
class Backlog {
  held = [0, 0]; // the additions and the removals
  /** @type {Batch[]} the first is being sent */
  sealed = [];
  /** @type {Entry[]} those of the request that is under way */
  underWay = [];

  /** @type {Batch | undefined} takes further records */
  #open;
  /** @type {Map<string, Map<string, Entry>>} the last record of each membership in the open batch, by segment and user */
  #latest = new Map();
  /** @type {ReturnType<typeof setTimeout> | undefined} runs until the open batch is due */
  #timer;
  /** @type {(() => void)[]} wait for room */
  #waiting = [];
  #failed;
  #interval;
  #batchMax;
  #onDue;

  /**
   * @param {(record: Change, error: HeadcountError) => void} failed
   * @param {number} interval
   * @param {number} batchMax
   * @param {() => void} onDue is called when there is a batch to send
   */
  constructor(failed, interval, batchMax, onDue) {
    this.#failed = failed;
    this.#interval = interval;
    this.#batchMax = batchMax;
    this.#onDue = onDue;
  }

  /**
   * Says whether the last record of the same membership stands for this one too.
   * @param {Change} record
   * @param {string} line
   */
  fold(record, line) {
    const last = this.#latest.get(record.segment)?.get(record.ID);
    if (last?.line !== line) return false;
    last.taken = now();
    return true;
  }

  /**
   * @param {Change} record
   * @param {string} line
   */
  put(record, line) {
    const entry = { line, isRemoval: record.remove === true, taken: now(), unknown: false };
    const isOrdered = record.order !== undefined;
    if (this.#open && (this.#open.isOrdered !== isOrdered || this.#open.length + entry.line.length >= BATCH_LENGTH_MAX)) this.#seal();
    if (!this.#open) {
      this.#open = new Batch(isOrdered, entry.taken + this.#interval);
      this.#timer = after(this.#interval, () => {
        this.#timer = undefined;
        this.#onDue();
      });
      backlogs.add(this);
    }
    this.#open.entries.push(entry);
    this.#open.length += entry.line.length + 1;
    this.#latest.getOrInsertComputed(record.segment, () => new Map()).set(record.ID, entry);
    this.held[Number(entry.isRemoval)]++;
    if (this.#open.entries.length >= this.#batchMax) this.#seal();
  }

  /** @returns {Promise<void>} */
  flush() {
    this.#seal();
    const last = this.sealed.at(-1);
    return new Promise((done) => (last ? last.flushes.push(done) : done()));
  }

  /** @returns {Promise<void>} */
  nextRelease() {
    return new Promise((wake) => this.#waiting.push(wake));
  }

  /** Returns the batch to send, if there is one. The open batch goes on growing for as long as an earlier one is sent. */
  first() {
    while (this.sealed[0]?.entries.length === 0) {
      for (const done of this.sealed[0].flushes) done();
      this.sealed.shift();
    }
    if (this.sealed.length === 0 && !this.#timer) this.#seal();
    if (this.sealed.length === 0 && !this.#open) backlogs.delete(this);
    return this.sealed.at(0);
  }

  #seal() {
    if (!this.#open) return;
    clearTimeout(this.#timer);
    this.#latest = new Map();
    this.#open.due = Math.min(this.#open.due, now());
    this.sealed.push(this.#open);
    this.#open = undefined;
    queueMicrotask(this.#onDue);
  }

  /**
   * Lets all removals overtake the additions, for which the cluster has no room. An addition that would then undo its
   * removal is given up.
   * @param {Attempt} refusal
   */
  putRemovalsFirst(refusal) {
    if (this.held[1] === 0) return;
    this.#seal();
    const removed = new Set();
    for (const batch of this.sealed.toReversed()) {
      /** @type {Entry[]} */
      const overtaken = [];
      for (const entry of batch.entries.toReversed()) {
        const membership = entry.line.split(/,"(?:expiresIn|remove|order)":|}$/, 1)[0]; // the line begins with the names
        if (entry.isRemoval) removed.add(membership);
        else if (removed.has(membership)) overtaken.push(entry);
      }
      this.fail(batch, overtaken.reverse(), refusal.detail, refusal.code);
      if (batch.has(true)) {
        const removals = new Batch(batch.isOrdered, batch.due);
        removals.entries = batch.entries.filter((entry) => entry.isRemoval);
        batch.discard(removals.entries);
        this.sealed.unshift(removals);
      }
    }
  }

  /** Reports all records, because the process ends. */
  abandon() {
    doubt(this.underWay);
    this.#seal();
    for (const batch of this.sealed) this.fail(batch, batch.entries, "the process has exited before the cluster had taken the record");
  }

  /**
   * @param {Batch} batch
   * @param {Entry[]} entries
   * @param {string} detail
   */
  fail(batch, entries, detail, code = "") {
    if (entries.length === 0) return;
    batch.discard(entries);
    for (const entry of entries) this.report(JSON.parse(entry.line), new HeadcountError(detail, entry.unknown, code));
    this.release(entries);
  }

  /**
   * Makes the room of settled records available.
   * @param {Entry[]} entries
   */
  release(entries) {
    for (const entry of entries) this.held[Number(entry.isRemoval)]--;
    for (const wake of this.#waiting.splice(0)) wake();
  }

  /**
   * @param {Change} record
   * @param {HeadcountError} error
   */
  report(record, error) {
    try {
      this.#failed(record, error);
    } catch (thrown) {
      console.error("the function that takes a writer's failed records has thrown:", thrown); // other records are still to be sent
    }
  }
}

/**
 * Tells when the oldest entry was taken, so that no addition undoes an erasure that has come since.
 * @param {Entry[]} entries
 */
function ageFields(entries) {
  const taken = entries.reduce((oldest, entry) => Math.min(oldest, entry.taken), Infinity);
  const held = Math.ceil(1000 * (now() - taken));
  return `Headcount-Taken: ${Date.now() - held}\r\nHeadcount-Held: ${held}\r\n`;
}

/** @param {Entry[]} entries may have been applied */
function doubt(entries) {
  for (const entry of entries) entry.unknown = true;
}

/** Sends the batches of a Writer, one after the other. */
class Sender {
  /** @type {Map<number, bigint>} the highest index of each shard */
  #reached = new Map();
  #lateSeconds = LATE_SECONDS_DEFAULT;
  /** @type {Map<string, {isOrdered: boolean, isRemoval: boolean, at: number}>} the last attempt of unknown outcome, of each kind */
  #givenUp = new Map();
  #closing = new AbortController();
  #isRunning = false;
  #nodes;
  #backlog;
  #retryFor;

  /**
   * @param {Nodes} nodes
   * @param {Backlog} backlog
   * @param {number} retryFor
   */
  constructor(nodes, backlog, retryFor) {
    this.#nodes = nodes;
    this.#backlog = backlog;
    this.#retryFor = retryFor;
  }

  /** The version of the settled records. */
  get version() {
    return [...this.#reached].sort(([a], [b]) => a - b).map(([shard, index]) => `${shard}:${index}`).join(",");
  }

  /** Ends the present attempt, and begins no other. */
  abort() {
    this.#closing.abort();
  }

  /** Sends the batches that are due, unless that is under way. */
  async run() {
    if (this.#isRunning) return;
    this.#isRunning = true;
    for (let batch = this.#backlog.first(); batch; batch = this.#backlog.first()) await this.#advance(batch);
    this.#isRunning = false;
  }

  /**
   * Makes one attempt with the first batch, or waits a little.
   * @param {Batch} batch
   */
  async #advance(batch) {
    const refusal = batch.failures.findLast((failure) => NO_ROOM.includes(failure.code));
    if (refusal && batch.has(false)) this.#backlog.putRemovalsFirst(refusal);
    this.#giveUpOverdue(batch);
    if (batch !== this.#backlog.first()) return;
    const pause = Math.max(batch.pausedUntil, this.#endOfDoubt(batch)) - now();
    await (pause > 0 ? sleep(Math.min(pause, TICK_SECONDS)) : this.#post(batch));
  }

  /**
   * Reports the records that must not be sent any more.
   * @param {Batch} batch
   */
  #giveUpOverdue(batch) {
    const last = batch.failures.at(-1);
    let cause = last ? `: ${last.detail}` : "";
    if (!last && this.#endOfDoubt(batch) > now()) cause = ": an earlier write has had no answer, and may still take effect";
    if (this.#closing.signal.aborted) {
      this.#backlog.fail(batch, batch.entries, `the writer was closed before the cluster had taken the record${cause}`, last?.code);
    }
    const oldest = now() - (last ? this.#retryFor : Math.max(this.#retryFor, FIRST_ATTEMPT_SECONDS));
    if (batch.due < oldest) {
      const overdue = batch.entries.filter((entry) => entry.taken < oldest);
      this.#backlog.fail(batch, overdue, `the cluster has not taken the record within retryFor${cause}`, last?.code);
    }
  }

  /**
   * Returns the time until which an attempt that was given up can still undo a record of the batch.
   * @param {Batch} batch
   */
  #endOfDoubt(batch) {
    const opposite = this.#givenUp.values().filter(
      ({ isOrdered, isRemoval, at }) => at + this.#lateSeconds > now() && batch.has(!isRemoval) && !(isOrdered && batch.isOrdered),
    );
    return Math.max(...opposite.map(({ at }) => at)) + this.#lateSeconds;
  }

  /**
   * Makes one attempt with the first records of the batch.
   * @param {Batch} batch
   */
  async #post(batch) {
    const entries = batch.entries.slice(0, batch.recordsPerRequest);
    const path = batch.isOrdered ? "/users?order_by=order" : "/users";
    const body = entries.map((entry) => entry.line).join("\n");
    const request = { method: "POST", path, fields: `Content-Type: application/x-ndjson\r\n${ageFields(entries)}`, body };
    this.#backlog.underWay = entries;
    try {
      const attempt = await this.#nodes.attempt(request, Infinity, this.#closing.signal);
      this.#learn(attempt);
      if (attempt.succeeded || attempt.reply?.rejected === entries.length) this.#noteReply(batch, entries, attempt.reply);
      else this.#noteFailure(batch, entries, attempt);
    } catch (error) {
      doubt(entries);
      this.#backlog.fail(batch, batch.entries, `the reply is not that of a node: check the URLs (${error})`);
    }
    this.#backlog.underWay = [];
  }

  /** @param {Attempt} attempt */
  #learn({ fields }) {
    this.#lateSeconds = Number(fields.get("headcount-late-max")) || this.#lateSeconds;
    for (const part of fields.get("headcount-version")?.split(",").filter(Boolean) ?? []) {
      const [shard, index] = part.split(":");
      if (BigInt(index) > (this.#reached.get(Number(shard)) ?? 0n)) this.#reached.set(Number(shard), BigInt(index));
    }
  }

  /**
   * Settles the records of a request that a node has read to its end.
   * @param {Batch} batch
   * @param {Entry[]} entries
   * @param {{rejected: number, rejections: {record: number, reason: string, code: string}[]}} reply
   */
  #noteReply(batch, entries, { rejected, rejections: named }) {
    const unnamed = rejected - named.length;
    const settled = unnamed ? named[named.length - 1].record : entries.length;
    const rejections = named.map(({ record, reason, code }) => ({ entry: entries[record - 1], error: new HeadcountError(reason, false, code) }));
    this.#backlog.release(batch.entries.splice(0, settled));
    for (const { entry, error } of rejections) this.#backlog.report(JSON.parse(entry.line), error);
    batch.failures = [];
    if (unnamed) { // a reply names only the first rejections, so the rest is sent again in pieces with about that many
      const rest = entries.slice(settled);
      doubt(rest);
      batch.recordsPerRequest = Math.max(Math.floor((rest.length * named.length) / unnamed), 1);
    }
  }

  /**
   * Decides what follows an attempt that has failed: smaller requests, another attempt, or reports.
   * @param {Batch} batch
   * @param {Entry[]} entries
   * @param {Attempt} attempt
   */
  #noteFailure(batch, entries, attempt) {
    const isPartlyApplied = attempt.reply?.type === "urn:headcount:problem:partly-applied"; // and that attempt is over
    if (attempt.unknown || APPLIED.some((count) => attempt.reply?.[count])) doubt(entries);
    if (attempt.unknown && !isPartlyApplied) {
      for (const isRemoval of [false, true].filter((kind) => batch.has(kind))) {
        this.#givenUp.set(`${batch.isOrdered} ${isRemoval}`, { isOrdered: batch.isOrdered, isRemoval, at: now() });
      }
    }

    if (attempt.status === 413 && entries.length > 1) {
      batch.recordsPerRequest = Math.ceil(entries.length / 2);
    } else if (isPartlyApplied && entries.length > CHUNK_RECORDS_MAX) { // to learn which records are refused, and why
      batch.recordsPerRequest = CHUNK_RECORDS_MAX;
    } else {
      batch.failures.push(attempt);
      if (!this.#nodes.mayPass(batch.failures)) {
        this.#backlog.fail(batch, entries, attempt.detail, attempt.code);
      } else if (batch.failures.length % this.#nodes.count === 0) { // all nodes were asked
        batch.pausedUntil = now() + Math.min(attempt.pause(batch.failures.length), PAUSE_SECONDS_MAX);
      }
    }
  }
}

// Waiting

const TIMER_MILLISECONDS_MAX = 2 ** 31 - 1; // setTimeout turns a longer delay into 1

/** Returns a time that only ever goes forward. */
const now = () => performance.now() / 1000;

/**
 * @param {number} seconds
 * @param {() => void} action
 */
const after = (seconds, action) => setTimeout(action, Math.min(Math.max(Math.ceil(1000 * seconds), 0), TIMER_MILLISECONDS_MAX));

/**
 * @param {number} seconds
 * @returns {Promise<void>}
 */
const sleep = (seconds) => new Promise((wake) => after(seconds, wake));

// HTTP
//
// Neither fetch nor node:http is used: each alone takes at least twice the processor time of a Redis client's whole call.

const IDLE_SECONDS_MAX = 30; // less than a node or a balancer keeps a connection open
const IDLE_CONNECTIONS_MAX = 256; // for each node
const HEAD_BYTES_MAX = 2 ** 16;

/** @typedef {{method: string, path: string, fields: string, body: string}} HttpRequest `fields` has lines of the head */
/** @typedef {{status: number, fields: Map<string, string>, body: string}} HttpResponse the fields' names are in lower case */

/** @type {Map<string, Connection[]>} by origin; all clients share them, so one that is not closed leaves nothing behind */
const idleConnections = new Map();

/** One URL of a client. */
class Endpoint {
  #parts;
  #prefix;
  #idle;

  /** @param {string} url */
  constructor(url) {
    this.url = String(url).trim().replace(/\/+$/, "");
    const parts = /^https?:\/\//i.test(this.url) && URL.parse(this.url);
    if (!parts || parts.username || parts.password || parts.search || parts.hash) {
      throw new TypeError("a URL is not of the form http://127.0.0.1:8000: it needs http or https, and takes no user and no query");
    }
    this.#parts = parts;
    this.#prefix = parts.pathname === "/" ? "" : parts.pathname;
    this.#idle = idleConnections.getOrInsert(parts.origin, []);
  }

  connect() {
    return this.#idle.pop() ?? new Connection(this.#parts, this.#idle);
  }

  /**
   * @param {HttpRequest} request
   * @param {string} more further lines of the head
   */
  format({ method, path, fields, body }, more) {
    const length = body ? `Content-Length: ${Buffer.byteLength(body)}\r\n` : "";
    return `${method} ${this.#prefix}${path} HTTP/1.1\r\nHost: ${this.#parts.host}\r\n${more}${fields}${length}\r\n${body}`;
  }

  close() {
    for (const connection of this.#idle.splice(0)) connection.close();
  }
}

/** Sends requests of HTTP/1.1, one at a time, and reads their responses. It does not keep the process alive. */
class Connection {
  /** @type {Promise<void> | undefined} until it is open */
  opening;

  /** @type {((error: unknown) => void) | undefined} of the opening or the exchange that is under way */
  #reject;
  /** @type {((data: Buffer | null) => void) | undefined} during an exchange; null is the end */
  #receive;
  #tcp;
  #stream;
  #idle;

  /**
   * @param {URL} url
   * @param {Connection[]} idle where it waits for the next request
   */
  constructor(url, idle) {
    const host = url.hostname.replace(/^\[|\]$/g, "");
    const isSecure = url.protocol === "https:";
    this.#idle = idle;
    this.#tcp = net.connect({ host, port: Number(url.port) || (isSecure ? 443 : 80), noDelay: true }).unref();
    this.#stream = isSecure ? tls.connect({ socket: this.#tcp, host, servername: net.isIP(host) ? undefined : host }) : this.#tcp;
    this.opening = new Promise((resolve, reject) => {
      this.#reject = reject;
      this.#stream.once(isSecure ? "secureConnect" : "connect", () => {
        this.opening = undefined;
        resolve();
      });
    });
    this.#stream.on("data", (/** @type {Buffer} */ data) => (this.#receive ? this.#receive(data) : this.close()));
    this.#stream.on("end", () => (this.#receive ? this.#receive(null) : this.close()));
    this.#stream.on("error", (error) => this.close(error));
    this.#stream.on("close", () => this.close());
    this.#stream.setTimeout(1000 * IDLE_SECONDS_MAX, () => this.#reject || this.close());
  }

  get isUntrusted() {
    return this.#stream instanceof tls.TLSSocket && !this.#stream.authorized && Boolean(this.#stream.authorizationError);
  }

  /**
   * @param {string} message
   * @returns {Promise<HttpResponse>}
   */
  exchange(message) {
    return new Promise((resolve, reject) => {
      const reader = new ResponseReader();
      const reading = reader.read();
      reading.next();
      this.#reject = reject;
      this.#receive = (data) => {
        try {
          const step = reading.next(data);
          if (!step.done) return;
          resolve(step.value);
          this.#release(reader.isReusable);
        } catch (error) {
          this.abort(error);
        }
      };
      this.#stream.write(message, (error) => error && reject(error));
    });
  }

  /** @param {boolean} isReusable */
  #release(isReusable) {
    this.#reject = undefined;
    this.#receive = undefined;
    if (isReusable && this.#stream.writableLength === 0 && this.#idle.length < IDLE_CONNECTIONS_MAX) this.#idle.push(this);
    else this.close();
  }

  /** @param {unknown} error */
  close(error = new Error("the connection has ended without a whole reply")) {
    this.#reject?.(error);
    this.#receive = undefined;
    if (this.#idle.includes(this)) this.#idle.splice(this.#idle.indexOf(this), 1);
    this.#stream.destroy();
  }

  /**
   * Closes, and discards what is not sent yet. The kernel would go on sending that for minutes.
   * @param {unknown} error
   */
  abort(error) {
    if (this.#receive && this.#tcp.readyState === "open") this.#tcp.resetAndDestroy();
    this.close(error);
  }
}

/**
 * A step of reading, which yields for more data, and gets null at the end of the connection.
 * @template T
 * @typedef {Generator<void, T, Buffer | null>} Reading
 */

const NOTHING = Buffer.alloc(0);

/** Reads one response. */
class ResponseReader {
  isReusable = false; // the connection, once the response is read
  /** @type {Buffer} */
  #received = NOTHING;

  /** @returns {Reading<HttpResponse>} */
  *read() {
    const [first, ...lines] = (yield* this.#readUntil("\r\n\r\n")).split("\r\n");
    const status = Number(first.slice(9, 12));
    if (!first.startsWith("HTTP/1.") || !(status >= 100)) throw new Error("the reply is not HTTP");
    if (status < 200) return yield* this.read();
    const fields = new Map();
    for (const line of lines) {
      const colon = line.indexOf(":");
      fields.set(line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim());
    }
    this.isReusable = first.startsWith("HTTP/1.1") && !/close/i.test(fields.get("connection") ?? "");
    const body = status === 204 || status === 304 ? NOTHING : yield* this.#readBody(fields);
    this.isReusable &&= this.#received.length === 0;
    return { status, fields, body: body.toString() };
  }

  /**
   * @param {Map<string, string>} fields
   * @returns {Reading<Buffer>}
   */
  *#readBody(fields) {
    if (fields.has("transfer-encoding")) return yield* this.#readChunks();
    if (fields.has("content-length")) return yield* this.#read(Number(fields.get("content-length")));
    this.isReusable = false;
    const parts = [this.#received];
    for (let data = yield; data; data = yield) parts.push(data);
    return Buffer.concat(parts);
  }

  /** @returns {Reading<Buffer>} */
  *#readChunks() {
    const chunks = [];
    for (;;) {
      const size = parseInt(yield* this.#readUntil("\r\n"), 16);
      if (size === 0) break;
      chunks.push(yield* this.#read(size));
      yield* this.#read(2);
    }
    while (yield* this.#readUntil("\r\n")) continue; // trailers
    return Buffer.concat(chunks);
  }

  /**
   * @param {string} end
   * @returns {Reading<string>}
   */
  *#readUntil(end) {
    for (;;) {
      const at = this.#received.indexOf(end);
      if (at >= 0) return (yield* this.#read(at + end.length)).toString("latin1", 0, at);
      if (this.#received.length > HEAD_BYTES_MAX) throw new Error("the reply is not HTTP");
      yield* this.#fill(this.#received.length + 1);
    }
  }

  /**
   * @param {number} size
   * @returns {Reading<Buffer>}
   */
  *#read(size) {
    if (!(size >= 0)) throw new Error("the reply is not HTTP");
    if (this.#received.length < size) yield* this.#fill(size);
    const data = this.#received.subarray(0, size);
    this.#received = this.#received.subarray(size);
    return data;
  }

  /**
   * Receives until at least so many bytes are there.
   * @param {number} size
   * @returns {Reading<void>}
   */
  *#fill(size) {
    const parts = this.#received.length ? [this.#received] : [];
    for (let length = this.#received.length; length < size; ) {
      const data = yield;
      if (!data) throw new Error("the connection has ended without a whole reply");
      parts.push(data);
      length += data.length;
    }
    this.#received = parts.length === 1 ? parts[0] : Buffer.concat(parts);
  }
}
