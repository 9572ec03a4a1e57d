// The parts that the answers of all simulated APIs share.
import { Hono } from "hono";
import { ApiError } from "./agent_model.ts";

/** Creates a router that sends errors in an API's format, also for unknown paths. */
export function apiRouter(errorBody: (error: ApiError) => object): Hono {
  const send = (error: ApiError) => {
    const headers = error.status === 429 ? { "retry-after": "0", "retry-after-ms": "1" } : {};
    return Response.json(errorBody(error), { status: error.status, headers });
  };
  return new Hono()
    .notFound((c) => send(new ApiError(404, `${c.req.method} ${c.req.path} is no route`)))
    .onError((error) => send(error instanceof ApiError ? error : new ApiError(400, `${error}`)));
}

export function eventStream(events: Iterable<string> | AsyncIterable<string>): Response {
  const body = ReadableStream.from(events).pipeThrough(new TextEncoderStream());
  return new Response(body, { headers: { "content-type": "text/event-stream" } });
}

export function dataEvent(data: object): string {
  return `data: ${JSON.stringify(data)}\n\n`;
}

export function jsonLines(lines: readonly object[]): string {
  return lines.map((line) => `${JSON.stringify(line)}\n`).join("");
}

/** Splits a text into the two deltas of a stream. */
export function halves(text: string): string[] {
  const middle = Math.floor(text.length / 2);
  return [text.slice(0, middle), text.slice(middle)];
}
