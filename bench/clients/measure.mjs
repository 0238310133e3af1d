// measure.mjs JOB URL SEGMENTS COUNT is measure.py for Node.js. HEADCOUNT_MODULE names the client's file.

import assert from "node:assert";
import { createRequire } from "node:module";

/** @type {typeof import("../../examples/headcount.mjs")} */
const { Headcount, Writer } = await import(String(process.env.HEADCOUNT_MODULE));

const [job, url] = process.argv.slice(2);
const [segments, count] = process.argv.slice(4).map(Number);

/** @typedef {(times: number) => Promise<void>} Run */

/**
 * @param {(user: string) => Promise<number>} read returns the number of segments
 * @returns {Run}
 */
const reading = (read) => async (times) => {
  for (let number = 0; number < times; number++) assert.equal(await read(`in${segments}`), segments);
};

/**
 * @param {number} repeats
 * @returns {Run}
 */
const writing = (repeats) => async (times) => {
  /** @type {Error[]} */
  const failed = [];
  const writer = new Writer(new Headcount([url]), (_, error) => failed.push(error));
  for (let number = 0; number < times; number++) await writer.add(`u${Math.floor(number / repeats)}`, `segment${Math.floor(number / repeats) % 50}`, "14d");
  await writer.close();
  assert.ifError(failed[0]);
};

/** @returns {Promise<Run>} */
async function prepare() {
  if (job === "hgetall") {
    const redis = createRequire(import.meta.url)("redis").createClient({ url }); // require looks in NODE_PATH
    await redis.connect();
    return reading(async (user) => Object.keys(await redis.hGetAll(user)).length);
  }
  const headcount = new Headcount([url]);
  return job === "lookup" ? reading(async (user) => (await headcount.lookup(user)).size) : writing(job === "repeats" ? 10 : 1);
}

const run = await prepare();
await run(count / 2); // to warm up
const processor = process.cpuUsage();
const wall = performance.now();
await run(count);
const { user, system } = process.cpuUsage(processor);
console.log((user + system) / 1e6, (performance.now() - wall) / 1000);
process.exit();
