// driver.mjs OPTIONS SCRIPT gives a script to the client: see scenario_test.go.

import { readFileSync, writeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Headcount, HeadcountError, Writer } from "./headcount.mjs";

const { urls, token, attempts, timeout, exact, interval, recordsMax, drop, retryFor } = JSON.parse(process.argv[2]);

// Node.js may have made the pipe non-blocking, so that it refuses a line while it is full.
function say(...words) {
  for (;;) {
    try {
      return writeSync(1, `${words.join(" ")}\n`);
    } catch (error) {
      if (error.code !== "EAGAIN") throw error;
    }
  }
}

function outcome(error) {
  if (!(error instanceof HeadcountError)) throw error;
  return `${error.unknown ? "unknown" : "not-applied"} ${error.code || "-"}`;
}

let version = "";
async function call(writing) {
  try {
    version = await writing;
    say("done");
  } catch (error) {
    say(outcome(error));
  }
}

let headcount;
try {
  headcount = new Headcount(urls, { token, attempts, timeout, exactExpiries: exact });
} catch {
  say("refused");
  process.exit();
}
const writer = new Writer(headcount, (record, error) => say(record.ID, outcome(error)), { interval, recordsMax, dropWhenFull: drop, retryFor });

for (const line of readFileSync(process.argv[3], "utf8").trim().split("\n")) {
  const [command, first, second, order] = line.split(" ");
  if (command === "put") await call(headcount.add(first, second, "1d", order));
  else if (command === "delete") await call(headcount.remove(first, second, order));
  else if (command === "erase") await call(headcount.erase(first, { suppress: second }));
  else if (command === "lookup") {
    const lookup = headcount.lookup(first, { minVersion: version, within: Number(second ?? Infinity) });
    say(await lookup.then((segments) => ["in", ...segments.keys()].join(" "), (error) => outcome(error) && "failed"));
  } else if (command === "disconnect") headcount.close();
  else if (command === "add") await writer.add(first, second, "1d", order);
  else if (command === "remove") await writer.remove(first, second, order);
  else if (command === "sleep") await sleep(1000 * first);
  else if (command === "await") while ((await headcount.lookup(first)).size === 0) await sleep(10);
  else if (command === "count") say("count", await headcount.count(first, (await writer.flush()) || version));
  else if (command === "close") await writer.close(Number(first));
  else if (command === "exit") process.exit();
}
// The process does not end before the writer has sent everything.
