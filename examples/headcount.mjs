// A Headcount client that needs only the fetch of Node.js 18 or later. docs/CLIENTS.md explains its retries and its Writer.

const RETRIED = [408, 429, 500, 502, 503, 504];
const UNTRUSTED = /CERT|UNABLE_TO_VERIFY_LEAF_SIGNATURE|INVALID_CA|INVALID_PURPOSE/; // codes of a failed TLS handshake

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
    this.unknown = unknown;
    this.code = code;
  }
}

/** What came of sending a request to one node. */
class Attempt {
  status = 0; // 0: there was no reply
  fields = new Headers();
  /** @type {any} */
  reply; // the document of a node
  unknown = false;
  untrusted = false; // the node's certificate; waiting does not help

  /** @param {string} detail */
  constructor(detail) {
    this.detail = detail;
  }

  get succeeded() {
    return this.status >= 200 && this.status < 300;
  }

  get mayPass() {
    return this.status === 0 || RETRIED.includes(this.status);
  }

  /**
   * Returns how many seconds to wait after the attempt with this number, counted from 0.
   * @param {number} number
   */
  pause(number) {
    if (this.untrusted) return 0;
    const backoff = (0.5 + Math.random() / 2) * Math.min(0.1 * 2 ** number, 5);
    return backoff + (Number(this.fields.get("Retry-After")) || 0);
  }

  /** @param {boolean} unknown */
  error(unknown) {
    return new HeadcountError(this.detail, unknown, this.reply?.code);
  }
}

/** Returns a time in seconds that only ever goes forward. */
const now = () => performance.now() / 1000;

/**
 * Sends a request once. After a failure that may pass, the client turns to the next node.
 * @param {Headcount} client
 * @param {string} path
 * @param {string | undefined} body
 * @param {Record<string, string>} headers
 * @param {number} timeout in seconds
 */
async function attemptOnce(client, path, body, headers, timeout) {
  const { node, urls, token } = client;
  const attempt = new Attempt("");
  try {
    const response = await fetch(urls[node] + path, {
      method: body ? "POST" : "GET",
      headers: token ? { ...headers, Authorization: `Bearer ${token}` } : headers,
      body,
      signal: AbortSignal.timeout(Math.ceil(1000 * timeout)),
    });
    const { status, headers: fields } = response;
    const text = await response.text();
    const own = fields.get("Content-Type")?.startsWith("application/problem+json");
    if (own || response.ok) attempt.reply = JSON.parse(text);
    attempt.status = status;
    attempt.fields = fields;
    attempt.detail = `${urls[node]}: ${status} ${text}`;
    // Only Headcount's own 503 says that nothing was applied. A proxy may have forwarded the request.
    attempt.unknown = status === 408 || (status >= 500 && !(status === 503 && own));
  } catch (error) {
    const { cause } = /** @type {{cause?: {code?: string}}} */ (error);
    attempt.detail = `${urls[node]}: ${cause ?? error}`;
    attempt.untrusted = UNTRUSTED.test(cause?.code ?? "");
    attempt.unknown = !attempt.untrusted && cause?.code !== "ECONNREFUSED";
  }
  if (attempt.mayPass) client.node = (node + 1) % urls.length;
  return attempt;
}

/** Asks the nodes of one cluster. */
export class Headcount {
  /**
   * @param {string[]} urls
   * @param {{token?: string, attempts?: number, timeout?: number}} options `timeout` is in seconds, for each
   *   attempt. Keep it above the cluster's write.timeout.
   */
  constructor(urls, { token = "", attempts = 8, timeout = 10 } = {}) {
    this.urls = urls;
    this.token = token;
    this.attempts = attempts;
    this.timeout = timeout;
    this.node = 0; // stays with a node for as long as it works
  }

  /**
   * Adds or renews a membership, and returns the version of the write.
   * @param {string} user
   * @param {string} segment
   * @param {string} expiresIn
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
   * @param {string} user
   * @param {{minVersion?: string, within?: number}} options
   * @returns {Promise<Map<string, number>>}
   */
  async lookup(user, { minVersion, within } = {}) {
    const { reply } = await this.request("/users/lookup", { body: { IDs: [user] }, repeatable: true, minVersion, within });
    /** @type {{title: string, expiredSegment: number}[]} */
    const segments = reply.users[0].segments;
    return new Map(segments.map(({ title, expiredSegment }) => [title, expiredSegment]));
  }

  /**
   * Sends a GET, or a POST if there is a body.
   * @param {string} path
   * @param {{body?: object, repeatable: boolean, minVersion?: string, within?: number}} options
   * @returns {Promise<{reply: any, version: string}>}
   */
  async request(path, { body, repeatable, minVersion, within = Infinity }) {
    /** @type {Record<string, string>} */
    const headers = { "Content-Type": "application/json" };
    if (minVersion) headers["Headcount-Min-Version"] = minVersion;
    const text = JSON.stringify(body);
    const deadline = now() + within;
    const untrusted = new Set();
    let [attempt, unknown, pause] = [new Attempt("no time was left for a request"), false, 0];
    for (let number = 0; number < this.attempts; number++) {
      const left = deadline - now() - pause;
      if (left <= 0) break;
      if (pause) await new Promise((wake) => setTimeout(wake, 1000 * pause));
      const node = this.node;
      attempt = await attemptOnce(this, path, text, headers, Math.min(this.timeout, left));
      if (attempt.succeeded) return { reply: attempt.reply, version: attempt.fields.get("Headcount-Version") ?? "" };
      unknown ||= attempt.unknown;
      if (attempt.untrusted) untrusted.add(node);
      if (!attempt.mayPass || (unknown && !repeatable) || untrusted.size === this.urls.length) break;
      pause = attempt.pause(number);
    }
    throw attempt.error(unknown);
  }
}

const NAME_LENGTH_MAX = 128;
const BATCH_RECORDS_MAX = 10_000;
const BATCH_LENGTH_MAX = 1_000_000; // nginx takes 1 MiB by default
const LATE_SECONDS_DEFAULT = 25; // for which an attempt that was given up may still take effect
const PAUSE_SECONDS_MAX = 5; // one node may ask for more, while another is back sooner

/** The records that a Writer sends in one request, each as a line of JSON. */
class Batch {
  begun = now();
  /** @type {string[]} */
  lines = [];
  length = 0; // of all lines
  /** @type {Set<boolean>} true if it has removals, false if it has additions */
  removals = new Set();
  /** @type {Map<string, string>} the last line of each membership, until it is sealed */
  latest = new Map();
  due = false; // it has waited for the writer's interval
  /** @type {ReturnType<typeof setTimeout> | undefined} makes it due */
  timer;

  /** @param {boolean} ordered */
  constructor(ordered) {
    this.ordered = ordered;
  }
}

/**
 * Collects additions and removals, and sends them in the background.
 *
 * It has one request under way at a time, so records take effect in the order in which it took them. A record that
 * repeats the last one of its membership within a batch is left out.
 */
export class Writer {
  #failed;
  #interval;
  #recordsMax;
  #dropWhenFull;
  #sender;

  /** @type {Batch | undefined} takes further records */
  #open;
  /** @type {Batch[]} wait to be sent */
  #sealed = [];
  #held = 0; // records in all batches, also in the one that is being sent
  #begun = 0; // batches, ever
  #settled = 0; // batches whose records are all committed or reported
  #sending = false;
  #closed = false;
  /** @type {(() => void)[]} are called when the next batch is settled */
  #waiting = [];

  /**
   * @param {Headcount} client
   * @param {(record: Change, error: HeadcountError) => void} failed is called once for each record that is rejected,
   *   dropped, not applied, or of unknown outcome. It must not use the writer.
   * @param {{interval?: number, recordsMax?: number, dropWhenFull?: boolean, retryFor?: number}} options Times are in seconds.
   */
  constructor(client, failed, { interval = 0.1, recordsMax = 100_000, dropWhenFull = false, retryFor = 120 } = {}) {
    if (typeof failed !== "function" || !(interval >= 0 && recordsMax >= 1 && retryFor >= 0)) {
      throw new TypeError("give a function as failed, a recordsMax of 1 or more, and no negative times");
    }
    this.#failed = failed;
    this.#interval = interval;
    this.#recordsMax = recordsMax;
    this.#dropWhenFull = dropWhenFull;
    this.#sender = new Sender(client, (record, error) => this.#report(record, error), retryFor);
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
    this.#seal();
    const last = this.#begun;
    while (this.#settled < last) await this.#nextSettled();
    return [...this.#sender.reached].map(([shard, index]) => `${shard}:${index}`).join(",");
  }

  /**
   * Flushes, and drops all later records. After `timeout` seconds, it lets the present attempt end, and reports the
   * records that are left.
   * @param {number} [timeout]
   */
  async close(timeout) {
    this.#closed = true;
    const timer = timeout === undefined ? undefined : setTimeout(() => this.#sender.abort(), 1000 * timeout);
    await this.flush();
    clearTimeout(timer);
  }

  /** @param {Change} record */
  async #write(record) {
    const before = this.#held;
    try {
      this.#take(record);
    } catch (error) {
      this.#report(record, error instanceof HeadcountError ? error : new HeadcountError(String(error), false));
    }
    if (this.#held === before) return; // it has failed or was folded, and needs no room
    while (this.#held > this.#recordsMax) await this.#nextSettled();
  }

  /**
   * Puts a record into the open batch, or throws why it cannot.
   * @param {Change} record
   */
  #take(record) {
    if (this.#closed) throw new HeadcountError("dropped, because the writer is closed", false, "dropped");
    if (Object.values(record).some((value) => typeof value === "string" && value.length > NAME_LENGTH_MAX)) {
      throw new HeadcountError("a value of the record is longer than 128 characters", false);
    }
    const line = JSON.stringify(record);
    const membership = `${record.ID}\n${record.segment}`; // no valid name has a line break
    if (this.#open?.latest.get(membership) === line) return;
    if (this.#held >= (this.#dropWhenFull ? 1 : 2) * this.#recordsMax) {
      throw new HeadcountError("dropped, because the writer is full", false, "dropped");
    }
    const ordered = record.order !== undefined;
    if (this.#open && (this.#open.ordered !== ordered || this.#open.length + line.length >= BATCH_LENGTH_MAX)) this.#seal();
    const batch = (this.#open ??= this.#beginBatch(ordered));
    batch.lines.push(line);
    batch.length += line.length + 1;
    batch.removals.add(record.remove === true);
    batch.latest.set(membership, line);
    this.#held++;
    // At half of the bound, so that one batch can fill while another is sent.
    if (batch.lines.length >= Math.min(BATCH_RECORDS_MAX, this.#recordsMax / 2)) this.#seal();
  }

  /** @param {boolean} ordered */
  #beginBatch(ordered) {
    const batch = new Batch(ordered);
    batch.timer = setTimeout(() => {
      batch.due = true;
      this.#send();
    }, 1000 * this.#interval);
    this.#begun++;
    return batch;
  }

  #seal() {
    if (!this.#open) return;
    clearTimeout(this.#open.timer);
    this.#open.latest.clear();
    this.#sealed.push(this.#open);
    this.#open = undefined;
    this.#send();
  }

  /** Sends the batches that are ready, unless that is under way. The open batch goes on growing meanwhile. */
  async #send() {
    if (this.#sending) return;
    this.#sending = true;
    for (let batch = this.#next(); batch; batch = this.#next()) {
      await this.#sender.send(batch);
      this.#held -= batch.lines.length;
      this.#settled++;
      for (const wake of this.#waiting.splice(0)) wake();
    }
    this.#sending = false;
  }

  #next() {
    if (this.#sealed.length === 0 && this.#open?.due) this.#seal();
    return this.#sealed.shift();
  }

  /** @returns {Promise<void>} */
  #nextSettled() {
    return new Promise((wake) => this.#waiting.push(wake));
  }

  /**
   * @param {Change} record
   * @param {HeadcountError} error
   */
  #report(record, error) {
    try {
      this.#failed(record, error);
    } catch (thrown) {
      console.error("the function that takes a writer's failed records has thrown:", thrown); // other records are still to be sent
    }
  }
}

/** Sends the batches of a Writer, and reports the records that fail. */
class Sender {
  /** @type {Map<string, bigint>} the highest index of each shard */
  reached = new Map();
  #patientSince = -Infinity; // when the batch began, or the cluster last answered one, whichever is later
  #lateSeconds = LATE_SECONDS_DEFAULT;
  /** @type {Map<string, {ordered: boolean, removal: boolean, at: number}>} the last attempt of unknown outcome, of each kind */
  #givenUp = new Map();
  #aborted = false;
  #endPause = () => {};

  /**
   * @param {Headcount} client
   * @param {(record: Change, error: HeadcountError) => void} report
   * @param {number} retryFor
   */
  constructor(client, report, retryFor) {
    this.client = client;
    this.report = report;
    this.retryFor = retryFor;
  }

  /** Begins no further attempt. */
  abort() {
    this.#aborted = true;
    this.#endPause();
  }

  /** @param {Batch} batch */
  async send(batch) {
    this.#patientSince = Math.max(this.#patientSince, batch.begun);
    try {
      await this.#post(batch, batch.lines, false);
    } catch (error) {
      this.#reportAll(batch.lines, new HeadcountError(`the reply is not that of a node: ${error}`, true));
    }
  }

  /**
   * Sends some lines of a batch.
   * @param {Batch} batch
   * @param {string[]} lines
   * @param {boolean} sentBefore they may have been applied already
   * @returns {Promise<void>}
   */
  async #post(batch, lines, sentBefore) {
    const { attempt, unknown } = await this.#retry(batch, lines);
    const reply = attempt.reply ?? {};
    if (attempt.status === 413 && lines.length > 1) {
      return this.#postPieces(batch, lines, Math.ceil(lines.length / 2), sentBefore || unknown);
    }
    if (!attempt.succeeded && reply.rejected !== lines.length) {
      const partly = ["created", "renewed", "unchanged", "expired", "deleted", "absent"].some((status) => reply[status]);
      return this.#reportAll(lines, attempt.error(sentBefore || unknown || partly));
    }
    this.#patientSince = now();
    for (const part of attempt.fields.get("Headcount-Version")?.split(",") ?? []) {
      const [shard, index] = part.split(":");
      if (BigInt(index) > (this.reached.get(shard) ?? 0n)) this.reached.set(shard, BigInt(index));
    }
    /** @type {{record: number, reason: string, code?: string}[]} */
    const rejections = reply.rejections;
    for (const { record, reason, code } of rejections) this.#reportAll([lines[record - 1]], new HeadcountError(reason, false, code));
    if (reply.rejected > rejections.length) {
      // A reply names only the first, so the rest is sent again in pieces that small.
      await this.#postPieces(batch, lines.slice(rejections[rejections.length - 1].record), rejections.length, true);
    }
  }

  /**
   * @param {Batch} batch
   * @param {string[]} lines
   * @param {number} size
   * @param {boolean} sentBefore
   */
  async #postPieces(batch, lines, size, sentBefore) {
    for (let start = 0; start < lines.length; start += size) await this.#post(batch, lines.slice(start, start + size), sentBefore);
  }

  /**
   * @param {string[]} lines
   * @param {HeadcountError} error
   */
  #reportAll(lines, error) {
    for (const line of lines) this.report(JSON.parse(line), error);
  }

  /**
   * Returns the last attempt, and whether the outcome of any attempt is unknown.
   * @param {Batch} batch
   * @param {string[]} lines
   */
  async #retry(batch, lines) {
    const { client } = this;
    const [path, body] = [batch.ordered ? "/users?order_by=order" : "/users", lines.join("\n")];
    const untrusted = new Set();
    let [unknown, pause] = [false, 0];
    for (let number = 0; ; number++) {
      await this.#pause(Math.max(pause, this.#untilSettled(batch)));
      if (this.#aborted) return { attempt: new Attempt("the writer was closed before the cluster had answered"), unknown };
      const node = client.node;
      const attempt = await attemptOnce(client, path, body, { "Content-Type": "application/x-ndjson" }, client.timeout);
      this.#lateSeconds = Number(attempt.fields.get("Headcount-Late-Max")) || this.#lateSeconds;
      if (attempt.unknown) {
        unknown = true;
        for (const removal of batch.removals) this.#givenUp.set(`${batch.ordered} ${removal}`, { ordered: batch.ordered, removal, at: now() });
      }
      if (attempt.untrusted) untrusted.add(node);
      const hasAskedAll = (number + 1) % client.urls.length === 0;
      const isOver = hasAskedAll && now() > this.#patientSince + this.retryFor;
      if (!attempt.mayPass || isOver || untrusted.size === client.urls.length) return { attempt, unknown };
      pause = hasAskedAll ? Math.min(attempt.pause(number), PAUSE_SECONDS_MAX) : 0;
    }
  }

  /**
   * Returns for how many seconds an attempt that was given up can still undo a record of the batch.
   * @param {Batch} batch
   */
  #untilSettled(batch) {
    const opposite = [...this.#givenUp.values()].filter(({ ordered, removal }) => batch.removals.has(!removal) && !(ordered && batch.ordered));
    return Math.max(...opposite.map(({ at }) => at)) + this.#lateSeconds - now();
  }

  /** @param {number} seconds */
  async #pause(seconds) {
    if (seconds <= 0 || this.#aborted) return;
    await new Promise((wake) => {
      const timer = setTimeout(wake, 1000 * seconds);
      this.#endPause = () => {
        clearTimeout(timer);
        wake(undefined);
      };
    });
  }
}
