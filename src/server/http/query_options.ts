// The query parameters that all data routes treat alike: `db`, and options that belong to another
// route.
//
// Other parameters are ignored, because clients add their own for tracing or to bypass caches.
import { DATABASE_COUNT } from "../../limits.ts";
import { commandDenial } from "./equivalent_command.ts";
import { commandProblem, problem } from "./problem.ts";
import type { RequestContext } from "./request_context.ts";

/** The options of /v1/keys/{key} that would change the result of a read, a deletion or a write. */
export const READ_OPTIONS: readonly string[] = ["lease", "wait"];
export const DELETE_OPTIONS: readonly string[] = ["lease", "nx"];
export const WRITE_OPTIONS: readonly string[] = [
  "ttl",
  "pttl",
  "keepttl",
  "softex",
  "softpx",
  "nx",
  "xx",
  "lease",
];
export const COMMAND_OPTIONS: readonly string[] = [...WRITE_OPTIONS, "wait"];

const FLAGS: ReadonlySet<string> = new Set(["nx", "xx", "keepttl"]);
const FALSE_VALUE = /^(?:false|0|no|off)$/i;

/** Whether the query has this option. A flag with a value such as `false` counts as absent. */
export function hasOption(query: URLSearchParams, name: string): boolean {
  return query.getAll(name).some((value) => !FLAGS.has(name) || !FALSE_VALUE.test(value));
}

/**
 * Selects the database of `?db=` in the request's session. Returns the refusal if the user may not
 * select it, or if the query has one of the `unsupported` options.
 */
export function applyQuery(
  c: RequestContext,
  unsupported: readonly string[] = [],
): Response | null {
  const start = c.url.indexOf("?", c.pathStart);
  if (start < 0) return null;
  const query = new URLSearchParams(c.url.slice(start + 1));
  const option = unsupported.find((name) => hasOption(query, name));
  if (option !== undefined) {
    return problem("bad-request", `this route does not support the query parameter ${option}`);
  }
  const [text = "0", ...others] = query.getAll("db"), database = Number(text);
  if (!/^\d{1,2}$/.test(text) || database >= DATABASE_COUNT) {
    return problem("bad-request", `db must be an integer from 0 to ${DATABASE_COUNT - 1}`);
  }
  if (others.some((other) => other !== text)) return problem("bad-request", "db is given twice");
  if (database === 0) return null;
  if (c.userName === null) {
    return problem("bad-request", "db needs credentials in the request; send SELECT after AUTH");
  }
  const denial = commandDenial(c.session, "select");
  if (denial !== null) return commandProblem(denial);
  c.session.select(database);
  return null;
}
