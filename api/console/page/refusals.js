// The lists that a node refuses unless the user accepts them, explained without the API's terms.
import { Failure } from "./api.js";
import { named } from "./dom.js";

/**
 * @typedef {object} Refusal
 * @property {import("./dom.js").Child[]} why
 * @property {string} consent continues the query of a request that accepts the list
 */

/** @type {(error: unknown) => Refusal | undefined} */
export function refusalIn(error) {
  const problem = error instanceof Failure ? error.problem : undefined;
  switch (problem?.code) {
    case "empty-exclusion":
      return { why: emptyExclusion(problem.emptySegments ?? []), consent: "&allow_empty_exclusions=true" };
    case "list-incomplete":
      return { why: [incomplete], consent: "&allow_incomplete=true" };
    default:
      return undefined;
  }
}

const incomplete = "This list may be incomplete, because the database that it comes from (PostgreSQL) is behind or disagrees with the live counts. "
  + "If that lasts, tell your administrator.";

/** @param {string[]} titles */
const emptyExclusion = (titles) => [
  "This audience excludes ",
  ...titles.flatMap((title, i) => (i ? [" and ", named(title)] : [named(title)])),
  `, which ${titles.length > 1 ? "have" : "has"} no members. `,
  "Check the spelling: with a wrong title, the people whom you meant to leave out are still in the audience.",
];
