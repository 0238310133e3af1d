// writer.mjs OPTIONS SCRIPT drives a writer: see writers_test.go.

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Headcount, Writer } from "./headcount.mjs";

const { urls, token, interval, recordsMax, drop, retryFor } = JSON.parse(process.argv[2]);
const headcount = new Headcount(urls, { token });
const failed = (record, error) => console.log(record.ID, error.unknown ? "unknown" : "not-applied", error.code || "-");
const writer = new Writer(headcount, failed, { interval, recordsMax, dropWhenFull: drop, retryFor });

for (const line of readFileSync(process.argv[3], "utf8").trim().split("\n")) {
  const [command, first, second, order] = line.split(" ");
  if (command === "add") await writer.add(first, second, "1d", order);
  else if (command === "remove") await writer.remove(first, second, order);
  else if (command === "sleep") await sleep(1000 * first);
  else if (command === "await") while ((await headcount.lookup(first)).size === 0) await sleep(10);
  else if (command === "count") console.log("count", await headcount.count(first, await writer.flush()));
  else if (command === "abort") await writer.close(Number(first));
}
// The process does not end before the writer has sent everything.
