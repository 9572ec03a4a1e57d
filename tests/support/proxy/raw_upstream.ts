// An `UpstreamClient` with a stopped clock, and a server whose bytes the test writes itself.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { BodySource, Bytes } from "../../../src/proxy/messages/body_source.ts";
import { Presence } from "../../../src/proxy/messages/presence.ts";
import type { ProxyError } from "../../../src/proxy/messages/proxy_error.ts";
import { Sweep } from "../../../src/proxy/resources/sweep.ts";
import type {
  AnswerHead,
  AnswerSink,
  Exchange,
  UpstreamRequest,
} from "../../../src/proxy/upstream/upstream.ts";
import { UpstreamClient } from "../../../src/proxy/upstream/upstream_client.ts";
import { runtimeWork } from "../../../src/runtime/runtime_work.ts";
import { until } from "../polling.ts";

export const OK = "HTTP/1.1 200 OK\r\n", CHUNKED = "transfer-encoding: chunked\r\n\r\n";
export const CONNECT_MS = 1000;
/** An invalid forward proxy is left to `fetch`, which then connects directly. */
export const FETCH_ENV = { HTTP_PROXY: "http://" };
export const sized = (body: string) => `content-length: ${body.length}\r\n\r\n${body}`;
export const chunk = (text: string) => `${text.length.toString(16)}\r\n${text}\r\n`;

/** A connection on the server's side. All text is Latin-1. */
export class Peer {
  input = "";

  constructor(readonly socket: Socket) {
    socket.setNoDelay(true).on("error", () => {});
    socket.on("data", (bytes) => this.input += bytes.toString("latin1"));
  }

  write(text: string): Promise<unknown> {
    return new Promise((resolve) => this.socket.write(text, "latin1", resolve));
  }

  end(text = ""): void {
    this.socket.end(text, "latin1");
  }

  closed(): Promise<boolean> {
    return until("the connection closes", () => this.socket.destroyed);
  }
}

export class RawServer {
  readonly peers: Peer[] = [];
  url = "";

  constructor(readonly listener: Server = createServer(), event = "connection") {
    listener.on(event, (socket) => this.peers.push(new Peer(socket)));
  }

  async listen(origin = "http://127.0.0.1"): Promise<this> {
    await once(this.listener.listen(0, origin.endsWith("]") ? "::1" : "127.0.0.1"), "listening");
    this.url = `${origin}:${(this.listener.address() as AddressInfo).port}`;
    return this;
  }

  /** Waits until a connection has received `text`, and takes its input. */
  async next(text = "\r\n\r\n"): Promise<{ peer: Peer; input: string }> {
    const peer = await until("a request", () => this.peers.find((p) => p.input.includes(text)));
    const { input } = peer;
    peer.input = "";
    return { peer, input };
  }

  [Symbol.dispose](): void {
    this.listener.close();
    for (const { socket } of this.peers) socket.destroy();
  }
}

export class Recording implements AnswerSink {
  exchange!: Exchange;
  head: AnswerHead | null = null;
  readonly pieces: string[] = [];
  readonly #ending = Promise.withResolvers<string>();
  /** Resolves to the body, or to the status and message of a failure. */
  readonly result = this.#ending.promise;
  hasEnded = false;

  onHead(head: AnswerHead): void {
    assert.ok(this.head === null && !this.hasEnded);
    this.head = head;
  }

  onData(piece: Uint8Array): void {
    assert.ok(this.head !== null && !this.hasEnded);
    this.pieces.push(Buffer.from(piece).toString("latin1"));
  }

  onEnd(result = this.pieces.join("")): void {
    assert.ok(!this.hasEnded);
    this.hasEnded = true;
    this.#ending.resolve(result);
  }

  onFailure({ status, message }: ProxyError): void {
    this.onEnd(`${status} ${message}`);
  }
}

/** Completes an exchange, and returns its connection. */
export async function roundTrip(server: RawServer, client: TestClient): Promise<Peer> {
  const call = client.send();
  const { peer } = await server.next();
  await peer.write(OK + sized("ab"));
  assert.equal(await call.result, "ab");
  await nextTurn();
  return peer;
}

/** Declares a test with a server and its client. */
export function upstreamTest(
  title: string,
  run: (server: RawServer, client: TestClient) => Promise<void>,
): void {
  Deno.test(title, async () => {
    using server = await new RawServer().listen();
    using client = new TestClient(server.url);
    await run(server, client);
  });
}

/** Returns a client that has read these variables, and no others that name a forward proxy. */
export function clientWithEnv(url: string, env: Record<string, string>): TestClient {
  const before = Object.entries(Deno.env.toObject()).filter(([name]) => /_proxy$/i.test(name));
  for (const [name] of before) Deno.env.delete(name);
  for (const [name, value] of Object.entries(env)) Deno.env.set(name, value);
  try {
    return new TestClient(url);
  } finally {
    for (const name in env) Deno.env.delete(name);
    for (const [name, value] of before) Deno.env.set(name, value);
  }
}

/** Returns a body that yields the texts, and throws the errors. */
export function upload(...pieces: (string | Error)[]): BodySource {
  const read = () => {
    const piece = pieces.shift();
    if (piece instanceof Error) return Promise.reject(piece);
    return Promise.resolve(piece === undefined ? null : new TextEncoder().encode(piece));
  };
  return { read, close() {} };
}

/** Checks at its disposal that no sink has thrown, and that nothing is left. */
export class TestClient {
  readonly failures: string[] = [];
  readonly errors: unknown[] = [];
  readonly sender = new Presence();
  readonly upstream: UpstreamClient;
  readonly #awaitedCount = runtimeWork.awaitedCount;
  readonly #due: (() => void)[] = [];
  readonly #sweep = new Sweep({ nowMs: () => this.#nowMs, schedule: (run) => this.#due.push(run) });
  #nowMs = 0;

  constructor(
    readonly url: string,
    readonly awaited = new SharedArrayBuffer(8),
    reusesConnections = true,
  ) {
    this.upstream = new UpstreamClient({
      id: "id",
      routes: [{ prefix: "/other", url: "http://other.invalid" }, { prefix: "", url }],
      awaited,
      reusesConnections,
      sweep: this.#sweep,
      statistics: { upstreamAnswered() {}, upstreamFailed: (kind) => this.failures.push(kind) },
      connectMsMax: CONNECT_MS,
      logError: (error) => this.errors.push(error),
    });
  }

  send(
    changes: Partial<UpstreamRequest> = {},
    body: Bytes | BodySource = new Uint8Array(),
  ): Recording {
    const sink = new Recording(),
      request = {
        method: "POST",
        url: this.url,
        headers: [],
        encodings: "gzip,br",
        sender: this.sender,
      };
    sink.exchange = this.upstream.send({ ...request, ...changes }, body, sink);
    assert.ok(!sink.hasEnded);
    return sink;
  }

  advance(durationMs: number): void {
    this.#nowMs += durationMs;
    this.#due.pop()?.();
  }

  [Symbol.dispose](): void {
    this.upstream.stop();
    assert.deepEqual([this.errors, this.upstream.socketCount, this.#sweep.size], [[], 0, 0]);
    assert.deepEqual([...new Int32Array(this.awaited)], [0, 0]);
    assert.equal(runtimeWork.awaitedCount, this.#awaitedCount);
  }
}
