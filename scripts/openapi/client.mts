// Adds two users to a segment through the generated types, and prints the count. A system test runs it against a cluster.
import createClient from "openapi-fetch";
import type { paths } from "./node_modules/generated.js";

declare const process: { argv: string[] };

const client = createClient<paths>({ baseUrl: process.argv[2] });
const written = await client.POST("/users", { body: [{ ID: "u1", segment: "ts" }, { ID: "u2", segment: "ts" }] });
if (written.error) throw new Error(written.error.detail);

const counted = await client.GET("/segments/{title}/count", { params: { path: { title: "ts" }, query: { consistency: "linearizable" } } });
if (counted.error) throw new Error(counted.error.detail);
console.log(String(counted.data.usersCount));
