// One client's HTTP/2 connection, on `node:http2`.
import { Buffer } from "node:buffer";
import type {
  IncomingHttpHeaders,
  OutgoingHttpHeaders,
  ServerHttp2Session,
  ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import process from "node:process";
import type { ConnectionServer, RequestHandlers } from "../http_handlers.ts";
import { pieceBytesFor } from "../tls_writes.ts";
import { headerLines, ServedRequest } from "./served_request.ts";
import { LINGER_MS_MAX, responseTo, sendResponse } from "./served_response.ts";

const OPTIONS = {
  settings: {
    // Deno's limits.
    maxConcurrentStreams: 200,
    maxHeaderListSize: 16_384,
    // Node reopens the connection's window at once, so only this bounds a body that is not read.
    initialWindowSize: 131_072,
  },
  // In megabytes. It includes unsent responses, which the handlers limit themselves.
  maxSessionMemory: 4096,
  maxHeaderListPairs: 512,
  // The cancellations at once, and per second, that close a connection. A gateway sends those of all
  // its users on one, and would exceed Node's 1,000 and 33.
  streamResetBurst: 100_000,
  streamResetRate: 10_000,
  // A model server may repeat any header.
  strictSingleValueFields: false,
};
const CONNECTION_WINDOW_BYTES = 1_048_576;
/** How long a client has to close after the connection's last frame. */
const CLOSE_MS_MAX = 1000;
const NOT_ASCII = /[\x80-\xff]/;
/** The headers that HTTP/2 forbids. */
const CONNECTION_HEADERS: ReadonlySet<string> = new Set([
  "connection",
  "http2-settings",
  "keep-alive",
  "proxy-connection",
  "te",
  "transfer-encoding",
  "upgrade",
]);

export class Http2Session implements ConnectionServer {
  readonly finished: Promise<unknown>;
  readonly #session: ServerHttp2Session;

  /** The client's preface must not have been taken from the socket. */
  constructor(readonly socket: Socket, readonly handlers: RequestHandlers) {
    this.finished = new Promise((resolve) => socket.on("close", resolve));
    socket.on("end", () => socket.destroy());
    socket.on("finish", () => setTimeout(() => socket.destroy(), CLOSE_MS_MAX));
    this.#session = process.getBuiltinModule("node:http2").performServerHandshake(socket, OPTIONS);
    this.#session.setLocalWindowSize(CONNECTION_WINDOW_BYTES);
    // Node closes the session or the stream that has an error.
    this.#session.on("error", () => {});
    this.#session.on("stream", (stream, headers, _flags, raw?: string[]) => {
      stream.on("error", () => {});
      this.#answer(stream, headers, raw!).catch((error) => stream.destroy(error));
    });
  }

  shutdown(): void {
    this.#session.close();
  }

  abort(): void {
    this.socket.destroy();
  }

  async #answer(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    raw: string[],
  ): Promise<void> {
    const { ":method": method = "GET", ":scheme": scheme = "http", ":path": path = "/" } = headers;
    const host = headers[":authority"] ?? headers.host ?? "localhost";
    const target = NOT_ASCII.test(path) ? Buffer.from(path, "latin1").toString() : path;
    const url = `${scheme}://${host}${path.startsWith("/") ? "" : "/"}${target}`;
    const input = stream.endAfterHeaders ? null : stream;
    const request = new ServedRequest(method, url, headerLines(raw), input, false);
    const leave = (): void => {
      request.leave();
      stream.destroy();
    };
    // Node ends the response to HEAD by itself, and then reports no abort.
    stream.on("aborted", leave).on("close", () => stream.headersSent || leave());
    const response = await responseTo(request, this.handlers);
    if (stream.closed) return response.discard();
    sendResponse(response, method, stream, this.handlers, (sent) => {
      const head = [":status", sent.status, ...sent.rawHeaders(method, CONNECTION_HEADERS)];
      const endStream = !sent.hasBodyFor(method);
      stream.respond(head as unknown as OutgoingHttpHeaders, { endStream });
    }, (bytes) => "encrypted" in this.socket ? pieceBytesFor(this.socket, bytes) : Infinity);
    if (input === null) return;
    if (stream.writableFinished) discardInput(request, stream);
    else stream.on("finish", () => discardInput(request, stream));
  }
}

/** Lets a stream close whose body has not been read to its end. */
function discardInput(request: ServedRequest, stream: ServerHttp2Stream): void {
  request.discardBody();
  stream.resume();
  if (stream.closed || stream.state.remoteClose === 1) return;
  const timer = setTimeout(() => stream.close(), LINGER_MS_MAX);
  stream.on("close", () => clearTimeout(timer));
}
