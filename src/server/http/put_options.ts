// Converts the query and headers of PUT /v1/keys/{key} to options of SET.
import { headerOf } from "../../runtime/request_parts.ts";
import { hasOption } from "./query_options.ts";

/**
 * The options of a PUT: arguments for SET, and the ETags that the current value must match, if any.
 */
export interface PutOptions {
  readonly args: readonly string[];
  readonly ifMatch: string | null;
}

/** The accepted query parameters. `db` is among them, although the route itself reads it. */
const PARAMETER_NAMES: ReadonlySet<string> = new Set([
  "db",
  "ttl",
  "pttl",
  "softex",
  "softpx",
  "lease",
  "keepttl",
  "nx",
  "xx",
]);
const SET_OPTIONS_OF = {
  ttl: "EX",
  pttl: "PX",
  softex: "SOFTEX",
  softpx: "SOFTPX",
  lease: "LEASE",
} as const;

/** Returns the options, or an error message. `query` excludes the question mark. */
export function readPutOptions(query: string, request: Request): PutOptions | string {
  if (headerOf(request, "content-range") !== null) {
    return "Content-Range is not supported: send the complete value";
  }
  const parameters = new URLSearchParams(query);
  const args: string[] = [];
  for (const name of parameters.keys()) {
    if (!PARAMETER_NAMES.has(name)) return `unknown parameter ${name.slice(0, 40)}`;
    if (parameters.getAll(name).length > 1) return `${name} is given twice`;
  }
  const times = ["ttl", "pttl", "keepttl"].filter((name) => hasOption(parameters, name));
  if (times.length > 1) return `${times.join(" and ")} are mutually exclusive`;
  if (parameters.has("softex") && parameters.has("softpx")) {
    return "softex and softpx are mutually exclusive";
  }
  for (const name of ["ttl", "pttl", "softex", "softpx", "lease"] as const) {
    const text = parameters.get(name);
    if (text === null) continue;
    if (!/^[1-9]\d{0,15}$/.test(text)) return `${name} must be a positive integer`;
    args.push(SET_OPTIONS_OF[name], text);
  }
  if (hasOption(parameters, "keepttl")) args.push("KEEPTTL");
  const ifMatch = headerOf(request, "if-match");
  const ifNoneMatch = headerOf(request, "if-none-match");
  if (ifNoneMatch !== null && ifNoneMatch.trim() !== "*") {
    return "If-None-Match of a PUT can only be *";
  }
  const isAbsent = hasOption(parameters, "nx") || ifNoneMatch !== null;
  const isPresent = hasOption(parameters, "xx") || ifMatch?.trim() === "*";
  const tags = ifMatch !== null && ifMatch.trim() !== "*" ? ifMatch : null;
  if (isAbsent && (isPresent || tags !== null)) return "the conditions are mutually exclusive";
  if (isAbsent) args.push("NX");
  // A matching ETag implies that the key exists.
  else if (isPresent && tags === null) args.push("XX");
  return { args, ifMatch: tags };
}
