// call.mjs add|remove USER TIMEOUT TOKEN URL... makes one write in the segment "calls", and prints its outcome.

import { Headcount, HeadcountError } from "./headcount.mjs";

const [method, user, timeout, token, ...urls] = process.argv.slice(2);
const headcount = new Headcount(urls, { token, attempts: 3, timeout: Number(timeout) });
try {
  await (method === "add" ? headcount.add(user, "calls", "1d") : headcount.remove(user, "calls"));
  console.log("done");
} catch (error) {
  if (!(error instanceof HeadcountError)) throw error;
  console.log(error.unknown ? "unknown:" : "not applied:", error.message);
}
