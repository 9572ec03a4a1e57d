// The headers that report an outcome to the client: Cache-Status (RFC 9211) and Age.
import type { ProxyAnswer } from "../messages/answer_source.ts";
import { errorName, type ProxyError } from "../messages/proxy_error.ts";
import { type Header, headerValue, without } from "../messages/proxy_headers.ts";
import type { Forwarded, Outcome } from "./outcome.ts";

/** Returns the answer with this cache's entry appended to Cache-Status. */
export function withCacheStatus(
  { status, headers, body }: ProxyAnswer,
  outcome: Outcome,
): ProxyAnswer {
  const before = headerValue(headers, "cache-status");
  const own = `mayfly; ${parametersOf(outcome)}`;
  const all: Header[] = before === undefined
    ? [...headers, ["cache-status", own]]
    : [...without(headers, "cache-status"), ["cache-status", `${before}, ${own}`]];
  if (outcome.kind === "hit" && outcome.ageS !== undefined) all.push(["age", `${outcome.ageS}`]);
  return { status, headers: all, body };
}

/** Returns the answer to a request that could not be parsed, and so has no report. */
export function errorAnswer(error: ProxyError): ProxyAnswer {
  return withCacheStatus(error.answer, { kind: "error", error: error.kind });
}

function parametersOf(outcome: Outcome): string {
  switch (outcome.kind) {
    case "hit":
      return `hit${outcome.isStale ? "; detail=stale-if-error" : ""}${keyParameter(outcome.key)}`;
    case "forwarded": {
      const collapsed = outcome.isCollapsed ? "; collapsed" : "";
      return `fwd=${outcome.cause}${collapsed}${storingParameter(outcome)}${
        keyParameter(outcome.key)
      }`;
    }
    case "bypass":
      return outcome.cause === "request" ? "fwd=request" : `fwd=bypass; detail=${outcome.cause}`;
    case "error":
      return `detail=${errorName(outcome.error)}`;
    case "preflight":
      return "detail=preflight";
  }
}

function storingParameter({ storing, error, isDoubted }: Forwarded): string {
  if (error !== undefined) return `; detail=${errorName(error)}`;
  if (storing !== "stored" && storing !== "unknown") return `; detail=${storing}`;
  return `${storing === "stored" ? "; stored" : ""}${isDoubted ? "; detail=doubt" : ""}`;
}

function keyParameter(key: string | undefined): string {
  return key === undefined ? "" : `; key="${key}"`;
}
