import { h } from "./dom.js";

/**
 * sampleEditor changes the sample of an audience in place, and then calls update.
 * @param {import("./expression.js").Audience} audience
 * @param {() => void} update
 * @param {() => void} edited is called when the text of a field has changed
 */
export function sampleEditor(audience, update, edited) {
  const use = h("select", { id: "sample" },
    h("option", { value: "" }, "Everybody"), h("option", { value: "only" }, "Only a sample"), h("option", { value: "without" }, "All but a holdout"));
  const percent = h("input", { id: "sample-percent", type: "number", min: 0, max: 100, step: "any", value: audience.sample?.percent ?? "10" });
  const name = h("input", { id: "sample-name", autocomplete: "off", autocapitalize: "off", spellcheck: "false", value: audience.sample?.name ?? "holdout" });
  const details = [h("label", {}, "Percent", percent), h("label", {}, "Name of the sample", name), h("p", { class: "faint" }, "The same name always picks the same users.")];
  use.value = !audience.sample ? "" : audience.sample.isHeldOut ? "without" : "only";
  const element = h("div", { class: "toolbar sample", oninput: edited, onchange: take }, h("label", {}, "Of these users", use), details);

  const chosen = () => (use.value ? { isHeldOut: use.value === "without", percent: percent.value, name: name.value } : undefined);

  let taken = JSON.stringify(chosen());

  function take() {
    audience.sample = chosen();
    taken = JSON.stringify(chosen());
    draw();
    edited();
    update();
  }

  function draw() {
    for (const part of details) part.hidden = !use.value;
  }

  draw();
  return {
    element,
    /** unsettled says why the fields differ from the audience's sample, or returns "". */
    unsettled: () => (JSON.stringify(chosen()) === taken ? "" : "The sample has changed. To count, save or download, first press Enter."),
  };
}
