// The HTTP response for replies that were written as JSON.
import type { JsonFrame, JsonWriter } from "../../../protocol/json_writer.ts";
import type { RequestContext } from "../request_context.ts";
import { jsonLength, takeJsonBody } from "./json_body.ts";
import { commandProblem, problem } from "../problem.ts";

/**
 * The response options for JSON. `nosniff` is left out, because browsers do not sniff JSON and a
 * second header would cost 3 µs.
 */
export const JSON_INIT = { headers: { "content-type": "application/json" } };
export const REPLIES_TOO_LARGE = "the replies are longer than --client-output-bytes-max";
/** Wraps the reply of MGET. */
export const VALUES_FRAME: JsonFrame = { result: '{"values":', error: "", end: "}" };

/** Like `jsonResponse()`, but also returns the writer to its pool. */
export function jsonReply(c: RequestContext, writer: JsonWriter, isList: boolean): Response {
  const response = jsonResponse(c, writer, isList);
  c.tools.writers.releaseJson(writer);
  return response;
}

/**
 * Builds the response from the writer's replies, and ends the request's session. A single command's
 * error becomes an RFC 9457 problem response.
 */
export function jsonResponse(c: RequestContext, writer: JsonWriter, isList: boolean): Response {
  const { session, tools: { runner, downloads } } = c;
  runner.forget(session);
  let response: Response;
  if (session.isKilled) response = problem("reply-too-large", REPLIES_TOO_LARGE);
  else if (!writer.isComplete) response = problem("internal", "see the server log");
  else if (!isList && writer.errorText !== null) response = commandProblem(writer.errorText);
  else {
    // CLIENT REPLY OFF has no reply.
    if (!isList && writer.count === 0) writer.nil();
    if (isList) writer.raw("]");
    const lengthBytes = jsonLength(writer), body = takeJsonBody(writer, downloads);
    // A stream is counted as it is read.
    if (typeof body === "string") c.countSent(lengthBytes);
    else if (body instanceof Uint8Array) c.countSent(body.length);
    response = new Response(body, JSON_INIT);
    if (body instanceof ReadableStream && lengthBytes > 0) {
      response.headers.set("content-length", String(lengthBytes));
    }
  }
  return response;
}
