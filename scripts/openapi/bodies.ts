// The types that users generate from api/openapi.json must take right bodies, and reject wrong ones.
import type { paths } from "./node_modules/generated";

type Users = paths["/users"]["post"]["requestBody"]["content"]["application/json"];

export const right: Users[] = [
  { ID: "u1", segment: "sports" },
  { ID: "u1", segments: ["sports", "news"], expiresIn: "30d" },
  [{ ID: "u1", segment: "sports", expiredSegment: 1800000000 }, { ID: "u2", segment: "sports", remove: true }],
];

export const wrong: Users[] = [
  // @ts-expect-error no object
  42,
  // @ts-expect-error no segment
  { ID: "u1" },
  // @ts-expect-error no ID
  { segment: "sports" },
  // @ts-expect-error no list
  { ID: "u1", segments: "sports" },
  // @ts-expect-error no boolean
  [{ ID: "u1", segments: ["sports"], remove: "yes" }],
];
