import { h, show } from "./dom.js";

/**
 * gate holds controls that save, download or copy an audience. While the screen shows an edit that is not yet part of
 * that audience, the gate is shut: the controls take no input, and a notice says why.
 * @param {import("./dom.js").Children[]} controls
 */
export function gate(...controls) {
  const notice = h("div", { class: "gate-notice", role: "status" });
  const content = h("div", { class: "gated" }, ...controls);
  return {
    element: h("div", {}, notice, content),
    /** @param {string} reason shuts the gate, and "" opens it */
    shutFor(reason) {
      content.inert = !!reason;
      show(notice, reason ? h("p", { class: "notice" }, reason) : []);
    },
  };
}
