// A small Headcount client that needs only the fetch of Node.js 18 or later. docs/CLIENTS.md explains its retries.

const RETRIED = [408, 429, 500, 502, 503, 504];
const UNTRUSTED = /CERT|UNABLE_TO_VERIFY_LEAF_SIGNATURE|INVALID_CA|INVALID_PURPOSE/; // codes of a failed TLS handshake

/** A request failed. If `unknown` is set, a write may have been applied, or may still be. */
export class HeadcountError extends Error {
  /**
   * @param {string} detail
   * @param {boolean} unknown
   */
  constructor(detail, unknown) {
    super(detail);
    this.unknown = unknown;
  }
}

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

  /** @param {{ID: string, segment: string, expiresIn?: string, remove?: boolean, order?: number | string}} body */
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
    const path = `/segments/${encodeURIComponent(segment)}/count`;
    return (await this.request(path, { repeatable: true, minVersion })).reply.usersCount;
  }

  /**
   * Sends a GET, or a POST if there is a body.
   * @param {string} path
   * @param {{body?: object, repeatable: boolean, minVersion?: string}} options
   * @returns {Promise<{reply: any, version: string}>}
   */
  async request(path, { body, repeatable, minVersion }) {
    const headers = new Headers({ "Content-Type": "application/json" });
    if (this.token) headers.set("Authorization", `Bearer ${this.token}`);
    if (minVersion) headers.set("Headcount-Min-Version", minVersion);
    const request = { method: body ? "POST" : "GET", headers, body: JSON.stringify(body) };
    let [unknown, detail, pause] = [false, "", 0];
    const untrusted = new Set();
    for (let attempt = 0; attempt < this.attempts; attempt++) {
      if (pause) await new Promise((wake) => setTimeout(wake, 1000 * pause));
      pause = (0.5 + Math.random() / 2) * Math.min(0.1 * 2 ** attempt, 5);
      const node = this.node;
      try {
        const signal = AbortSignal.timeout(Math.ceil(1000 * this.timeout));
        const response = await fetch(this.urls[node] + path, { ...request, signal });
        const { status, headers: fields } = response;
        if (response.ok) return { reply: await response.json(), version: fields.get("Headcount-Version") ?? "" };
        detail = `${this.urls[node]}: ${status} ${await response.text()}`;
        if (!RETRIED.includes(status)) break;
        // Only Headcount's own 503 says that nothing was applied. A proxy may have forwarded the request.
        const own = fields.get("Content-Type")?.startsWith("application/problem+json");
        unknown ||= !(status === 429 || (status === 503 && own));
        pause += Number(fields.get("Retry-After")) || 0;
      } catch (error) {
        const { cause } = /** @type {{cause?: {code?: string}}} */ (error);
        detail = `${this.urls[node]}: ${cause ?? error}`;
        if (UNTRUSTED.test(cause?.code ?? "")) {
          untrusted.add(node); // nothing was sent, and waiting does not help
          pause = 0;
        } else if (cause?.code !== "ECONNREFUSED") {
          unknown = true;
        }
      }
      this.node = (node + 1) % this.urls.length;
      if ((unknown && !repeatable) || untrusted.size === this.urls.length) break;
    }
    throw new HeadcountError(detail, unknown);
  }
}
