// The checks of a JSON body that precede parsing: media type, length, encoding, and the number of
// values.
import { HTTP_JSON_BYTES_MAX } from "../../../limits.ts";
import { headerOf } from "../../../runtime/request_parts.ts";
import { bodyProblem, problem } from "../problem.ts";
import { andThen, type Answer, type RequestContext } from "../request_context.ts";
import { parsedBytes } from "./json_outline.ts";

const JSON_TYPE = /^application\/(?:[a-z0-9.+-]+\+)?json(?:;|$)/i;

/** Passes the body's text to `next`, or responds with an error if the text cannot be read. */
export function withJsonText(c: RequestContext, next: (text: string) => Answer): Answer {
  const type = headerOf(c.request, "content-type");
  // A page of another origin can send other types without a preflight.
  if (type !== "application/json" && !JSON_TYPE.test(type ?? "")) {
    return problem("media-type", "content-type must be application/json");
  }
  return andThen(c.readText(), (text) => {
    if (typeof text === "string") return next(text);
    return text === null
      ? problem("bad-request", "the body is not valid UTF-8; send other bytes as base64")
      : bodyProblem(text.failure, HTTP_JSON_BYTES_MAX);
  });
}

/**
 * Call before parsing a body. Returns the refusal if it has too many values, or if the worker has
 * no memory for them.
 */
export function reserveParsing(c: RequestContext, text: string): Response | null {
  const bytes = parsedBytes(text);
  if (typeof bytes === "string") return problem("bad-request", bytes);
  return c.tools.bodies.hold(c, bytes) ? null : bodyProblem("unavailable", HTTP_JSON_BYTES_MAX);
}
