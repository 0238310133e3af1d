import { get, live } from "./api.js";
import { counted, h, instant, question, segmentLink, table } from "./dom.js";

export const userView = () => ({ title: "Look up a user", content: [userQuestion()] });

// userQuestion lists a user's segments, and says whether title is among them. The ID stays out of the
// address bar and the browser's history.
export function userQuestion(title) {
  return question("User ID", "Look up", { id: "user-id" }, async (id) => {
    const { segments } = await get("users/" + encodeURIComponent(id) + live);
    const here = !title ? "" : segments.some((s) => s.title === title) ? ", this one included" : ", and not in this one";
    const summary = h("p", {}, `${id} is in ${counted(segments.length, "segment")}${here}.`);
    if (segments.length === 0) return summary;
    return [summary, table("The user's segments", ["Segment", "Until"], segments.map((s) => [segmentLink(s.title), instant(s.expiredSegment)]))];
  });
}
