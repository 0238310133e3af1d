// The token lasts as long as the tab.
const key = "headcount-token " + location.pathname;
export const token = {
  get: () => sessionStorage.getItem(key),
  set: (value) => sessionStorage.setItem(key, value),
};

// get reads a path of the API. Its error has the HTTP status, unless no node has answered.
export async function get(path, seconds = 6) {
  const headers = token.get() ? { Authorization: "Bearer " + token.get() } : {};
  let reply, text;
  try {
    reply = await fetch(path, { headers, signal: AbortSignal.timeout(seconds * 1000) });
    text = await reply.text();
  } catch {
    throw new Error("The node does not answer");
  }
  if (reply.ok) return JSON.parse(text);
  const type = reply.headers.get("Content-Type") ?? "";
  let detail = type.startsWith("text/plain") ? text : `A proxy answers with status ${reply.status}`;
  if (type.includes("json")) {
    const problem = JSON.parse(text);
    detail = problem.detail ?? problem.reasons?.join("; ") ?? detail;
  }
  throw Object.assign(new Error(detail), { status: reply.status });
}

// live keeps a node that is cut off from passing old counts off as new ones.
export const live = "?max_age=5s";
