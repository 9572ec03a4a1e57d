// The proxy's front end with a service that the test supplies, and sockets whose bytes it decides.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { setImmediate as nextTurn } from "node:timers/promises";
import { CONNECTION_SWEEP_MS } from "../../../src/limits.ts";
import type { Piece, ProxyAnswer } from "../../../src/proxy/messages/answer_source.ts";
import type { Bytes } from "../../../src/proxy/messages/body_source.ts";
import { BufferBudget } from "../../../src/proxy/resources/buffer_budget.ts";
import { errorAnswer } from "../../../src/proxy/outcomes/cache_status.ts";
import type { ClientExchange } from "../../../src/proxy/front/client_exchange.ts";
import { ProxyServer } from "../../../src/proxy/front/proxy_server.ts";
import { requestBody } from "../../../src/proxy/front/request_body.ts";
import { ProxyError } from "../../../src/proxy/messages/proxy_error.ts";
import type { ProxyService } from "../../../src/proxy/proxy_service.ts";
import type { Socket } from "../../../src/runtime/socket.ts";
import { COUNTER } from "../../../src/telemetry/metrics.ts";

export const GET = "GET / HTTP/1.1\r\nhost: a\r\n";
export const POST = "POST / HTTP/1.1\r\nhost: a\r\n";
/** All text in these tests is Latin-1. */
export const bytesOf = (text: string): Bytes => new Uint8Array(Buffer.from(text, "latin1"));
export const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
const counters = new Float64Array(Math.max(...Object.values(COUNTER)) + 1);
export const budget = new BufferBudget(counters, 2 ** 30);

export class ScriptedSocket implements Socket {
  /** What the server has written, and in how many writes. */
  output = "";
  writeCount = 0;
  /** The bytes that the client still accepts. */
  windowBytes = Infinity;
  /** Whether the server has closed its sending side, and the whole socket. */
  hasEnded = false;
  isClosed = false;
  /** Each piece takes at least one read. Null is the end. */
  readonly unread: (string | null)[] = [];
  #change = Promise.withResolvers<void>();

  get statuses(): number[] {
    return [...this.output.matchAll(/HTTP\/1\.[01] (\d{3}) [\w ]*\r\n/g)].map((it) =>
      Number(it[1])
    );
  }

  /** Resolves when the server has done all that it can. */
  async feed(...pieces: (string | null)[]): Promise<this> {
    this.unread.push(...pieces.filter((piece) => piece !== ""));
    this.#notify();
    await nextTurn();
    return this;
  }

  async read(into: Uint8Array): Promise<number> {
    await this.#until(() => this.unread.length > 0);
    const [piece] = this.unread;
    if (piece === null) return 0;
    if (piece === undefined) return this.read(into);
    into.set(bytesOf(piece.slice(0, into.length)));
    if (piece.length > into.length) this.unread[0] = piece.slice(into.length);
    else this.unread.shift();
    return Math.min(piece.length, into.length);
  }

  async write(bytes: Uint8Array): Promise<number> {
    await this.#until(() => this.windowBytes > 0);
    const count = Math.min(bytes.length, this.windowBytes);
    this.windowBytes -= count;
    this.output += textOf(bytes.subarray(0, count));
    this.writeCount++;
    return count;
  }

  closeWrite(): Promise<void> {
    this.hasEnded = true;
    return Promise.resolve();
  }

  /** Also stands for a reset by the client. */
  close(): void {
    this.hasEnded = true;
    this.isClosed = true;
    this.#notify();
  }

  #notify(): void {
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }

  async #until(holds: () => boolean): Promise<void> {
    while (!this.isClosed && !holds()) await this.#change.promise;
    if (this.isClosed) throw new Error("closed");
  }
}

/** Checks at its disposal that nothing was logged, and that every response has ended once. */
export class ScriptedFront {
  readonly server: ProxyServer;
  readonly exchanges: ClientExchange[] = [];
  /** The requests that `echo()` has received in full. */
  readonly echoed: unknown[] = [];
  behave: (client: ClientExchange) => ProxyAnswer | Promise<ProxyAnswer> = (it) => this.echo(it);
  sendingCount = 0;
  readonly #sockets: ScriptedSocket[] = [];
  readonly #warnings: string[] = [];

  /** A real service replaces `behave`. */
  constructor(service?: ProxyService) {
    this.server = new ProxyServer({
      loop: null,
      counters,
      turns: { isDue: false, wait: () => Promise.resolve() },
      lingeringMax: Infinity,
      keepaliveS: () => 0,
      isDraining: () => false,
      warn: (text) => this.#warnings.push(text),
      onShort() {},
      createService: () =>
        service ?? ({
          serve: (client) => this.#serve(client),
          handle: () => assert.fail("a request of HTTP/2"),
          openCount: 0,
          waitingOutput: budget.output,
          get unreadMsMax() {
            return budget.unreadMsMax;
          },
          sweep() {},
          stop: () => Promise.resolve(),
        }),
    });
  }

  connect(...pieces: (string | null)[]): Promise<ScriptedSocket> {
    const socket = new ScriptedSocket();
    const address = { transport: "tcp", hostname: "127.0.0.1", port: 1 } as const;
    this.#sockets.push(socket);
    this.server.onClient(socket, address, { scheme: "http", host: "localhost:1" });
    return socket.feed(...pieces);
  }

  async advance(durationMs: number): Promise<void> {
    for (let ms = 0; ms < durationMs; ms += CONNECTION_SWEEP_MS) this.server.sweep();
    await nextTurn();
  }

  /** Answers with the request's body. */
  async echo(client: ClientExchange): Promise<ProxyAnswer> {
    const { method, url, forwarded } = client.head;
    const charge = budget.open();
    try {
      const body = await requestBody(client, true, charge);
      if (!(body instanceof Uint8Array)) throw new ProxyError("invalid", "too long");
      this.echoed.push({ method, url, forwarded, body: textOf(body) });
      return { status: 200, headers: [], body: [body] };
    } finally {
      charge.release();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.close();
    await nextTurn();
    await this.server.stop();
    assert.deepEqual([this.#warnings, this.sendingCount, this.server.connectionCount], [[], 0, 0]);
  }

  async #serve(client: ClientExchange): Promise<void> {
    this.exchanges.push(client);
    const answer = await Promise.try(this.behave, client).catch((error) => {
      if (!(error instanceof ProxyError)) throw error;
      return errorAnswer(error);
    });
    this.sendingCount++;
    client.respond(answer, () => this.sendingCount--);
  }
}

/** A body that yields the pieces, and then waits. */
export function streamOf(...pieces: string[]) {
  return {
    pieces,
    isClosed: false,
    next(take: (piece: Piece) => void): void {
      const piece = pieces.shift();
      if (piece !== undefined) take(piece === "end" || piece === "cut" ? piece : bytesOf(piece));
    },
    close(): void {
      this.isClosed = true;
    },
  };
}

export function frontTest(title: string, run: (front: ScriptedFront) => Promise<void>): void {
  Deno.test(title, async () => {
    await using front = new ScriptedFront();
    await run(front);
  });
}
