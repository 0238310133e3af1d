import { h } from "./dom.js";
import { token } from "./token.js";

const roles = {
  read: "See segments and audiences, and look up a user",
  curate: "Save audiences, and watch segments (write includes this role)",
  members: "See and download the IDs of members",
  monitor: "See the Cluster page (operate includes this role)",
};

/**
 * @param {(stay: boolean) => void} signedIn is called once the tab has the token, and is told whether to remember it
 * @returns {import("./main.js").View}
 */
export function signInView(signedIn) {
  const field = h("input", { id: "token", type: "password", pattern: "[ -~]+", required: "", autocomplete: "off", spellcheck: "false" });
  const stay = h("input", { name: "stay", type: "checkbox" }); // without an id, for the reason in saved-forms.js

  /** @param {SubmitEvent} event */
  function onsubmit(event) {
    event.preventDefault();
    token.set(field.value.trim());
    signedIn(stay.checked);
  }

  return {
    title: "Sign in",
    content: [
      token.wasRefused() ? h("p", { class: "notice warn" }, "That token was not accepted. It may be mistyped, or no longer valid.") : "",
      h("p", {}, "To sign in, you need a token: a long password that your Headcount administrator gives you."),
      h("form", { class: "sign-in", onsubmit },
        h("label", {}, "Token", field),
        h("label", { class: "checkbox" }, stay, h("span", {}, "Keep me signed in on this browser",
          h("small", {}, "New tabs and links then open at once, until you sign out. Do not choose this on a shared computer."))),
        h("button", {}, "Sign in")),
      h("details", {}, h("summary", {}, "Which roles does my token need?"),
        h("ul", {}, Object.entries(roles).map(([role, allows]) => h("li", {}, h("code", {}, role), ": ", allows)))),
    ],
  };
}
