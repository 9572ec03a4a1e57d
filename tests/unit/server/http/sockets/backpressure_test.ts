// WebSocket commands wait while their client's replies are unsent.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers";
import { HTTP_SOCKET_PENDING_MAX } from "../../../../../src/limits.ts";
import type { HttpSession } from "../../../../../src/server/http/http_session.ts";
import { COUNTER } from "../../../../../src/telemetry/metrics.ts";
import { HttpPath } from "../../../../support/engine/http_path.ts";
import { until } from "../../../../support/polling.ts";
import { SimulatedTimers } from "../../../../support/simulated_timers.ts";

const MIB = 2 ** 20;
const DOCUMENT_BYTES = 300_000;
const GET = ["GET", "document"];
const LONG_SET = ["SET", "key", "v".repeat(MIB)];
const POLL_MS = 5;

/** The runtime's side of a connection, whose client reads only when it is told to. */
class HeldSocket {
  readonly replies: { id?: number; result?: unknown }[] = [];
  closeCode: number | null = null;
  bufferedAmount = 0;
  readyState: number = WebSocket.OPEN;
  onmessage = (_: { data: string }): void => {};
  onclose = (): void => {};
  #lastId = 0;

  send(text: string): void {
    const { id, result } = JSON.parse(text);
    this.replies.push({ id, result: text.length > 1000 ? "long" : result });
    this.bufferedAmount += text.length;
  }

  close(code: number): void {
    this.closeCode = code;
    this.readyState = WebSocket.CLOSING;
  }

  /** Each message arrives after the turns for which the previous one has yielded. */
  async ask(command: string[], count = 1): Promise<void> {
    for (let i = 0; i < count; i++) {
      this.onmessage({ data: JSON.stringify({ id: ++this.#lastId, command }) });
      for (let turn = 0; turn < 8; turn++) await null;
    }
  }
}

/** A worker with a stored document. Its limit on unread replies is 16 MiB. */
class Worker implements Disposable {
  readonly turns = { isDue: false, wait: (): Promise<void> => Promise.resolve() };
  /** While this is set, replies wait for it, as they would for the WAL. */
  synced: Promise<boolean> | null = null;
  readonly #gate = { begin() {}, judge: () => this.synced && 1, until: () => this.synced! };
  readonly http = new HttpPath({ server: { turns: this.turns, gate: this.#gate, log() {} } });
  readonly sockets: HeldSocket[] = [];
  timers: SimulatedTimers | null = null;

  static async start(socketCount = 1): Promise<Worker> {
    const worker = new Worker();
    worker.http.services.settings.maxmemoryBytes = 64 * MIB;
    await worker.run("SET", "document", "x".repeat(DOCUMENT_BYTES));
    for (let i = 0; i < socketCount; i++) await worker.#connect();
    worker.timers = new SimulatedTimers();
    return worker;
  }

  get counters(): Float64Array {
    return this.http.path.engine.metrics.counters;
  }

  /** The memory of all unsent replies. */
  get unreadBytes(): number {
    const sessions = [...this.http.services.sessions.values()] as HttpSession[];
    return sessions.reduce((sum, each) => sum + each.unreadBytes(), 0);
  }

  async run(...command: string[]): Promise<unknown> {
    return (await (await this.http.post("/v1/command", command)).json()).result;
  }

  /** Lets the clients read what the runtime holds for them. */
  async read(sockets = this.sockets): Promise<void> {
    for (const socket of sockets) socket.bufferedAmount = 0;
    this.timers!.advance(POLL_MS);
    await new Promise((resolve) => setImmediate(resolve));
  }

  useRealTimers(): void {
    this.timers?.[Symbol.dispose]();
    this.timers = null;
  }

  async #connect(): Promise<void> {
    const socket = new HeldSocket();
    const real = Object.getOwnPropertyDescriptor(Deno, "upgradeWebSocket")!;
    const value = () => ({ socket, response: new Response(null, { status: 101 }) });
    Object.defineProperty(Deno, "upgradeWebSocket", { value, configurable: true });
    try {
      const headers = { upgrade: "websocket", "sec-websocket-version": "13" };
      assert.equal((await this.http.request("/ws", { headers })).status, 101);
    } finally {
      Object.defineProperty(Deno, "upgradeWebSocket", real);
    }
    this.sockets.push(socket);
  }

  [Symbol.dispose](): void {
    this.http.service.stop();
    for (const socket of this.sockets) socket.onclose();
    this.useRealTimers();
  }
}

Deno.test("a pipeline runs as fast as its client reads, and is answered in order", async () => {
  using worker = await Worker.start();
  const [socket] = worker.sockets;
  await socket.ask(GET, 200);
  await socket.ask(["INCR", "count"]);
  assert.equal(await worker.run("GET", "count"), null);
  for (let i = 0; socket.replies.length < 201; i++) {
    assert.ok(worker.unreadBytes <= 2 * MIB + DOCUMENT_BYTES + 100);
    assert.ok(i < 60, "each read is followed by a full buffer");
    worker.http.service.sweep();
    await worker.read();
  }
  assert.ok(socket.replies.every(({ id }, i) => id === i + 1));
  assert.equal(socket.replies.at(-1)!.result, 1);
  assert.equal(socket.closeCode, null);
  assert.equal(worker.counters[COUNTER.httpBodyBytesNow], 0);
});

Deno.test("a lowered output limit defers commands, and drops a client only beyond its queue", async () => {
  using worker = await Worker.start();
  const [socket] = worker.sockets;
  worker.http.services.settings.clientOutputBytesMax = MIB;
  await socket.ask(GET, 10);
  for (let i = 0; i < 10; i++) await worker.read();
  assert.deepEqual([socket.replies.length, socket.closeCode], [10, null]);
  await socket.ask(GET, 4);
  await socket.ask(LONG_SET, 16);
  assert.equal(socket.closeCode, 1008);
});

Deno.test("many clients get one reply at a time, and only those that stop reading are dropped", async () => {
  using worker = await Worker.start(70);
  const { sockets, http } = worker;
  for (const socket of sockets) await socket.ask(GET, 20);
  assert.ok(worker.unreadBytes <= 8 * MIB + sockets.length * DOCUMENT_BYTES);
  assert.ok(worker.unreadBytes > 16 * MIB);
  http.service.sweep();
  await worker.read(sockets.slice(0, -1));
  http.service.sweep();
  assert.deepEqual(sockets.map(({ closeCode }) => closeCode), [...Array(69).fill(null), 1008]);
  for (let i = 0; i < 20; i++) await worker.read();
  assert.ok(sockets.slice(0, -1).every(({ replies }) => replies.length === 20));
});

Deno.test("a full queue runs its oldest commands", async () => {
  using worker = await Worker.start();
  const [socket] = worker.sockets;
  await socket.ask(GET, 7);
  await socket.ask(["INCR", "count"], 2 * HTTP_SOCKET_PENDING_MAX);
  await socket.ask(LONG_SET, 14);
  assert.equal(await worker.run("GET", "count"), null);
  await socket.ask(LONG_SET);
  const count = Number(await worker.run("GET", "count"));
  assert.ok(count > 0 && count < 2 * HTTP_SOCKET_PENDING_MAX, `${count}`);
  assert.equal(socket.closeCode, null);
});

Deno.test("replies that a full queue piles up drop even a reader, without waiting for a sweep", async () => {
  using worker = await Worker.start(2);
  const [socket, other] = worker.sockets;
  await other.ask(GET, 10);
  await socket.ask(GET, 1000);
  await socket.ask(LONG_SET, 16);
  assert.deepEqual([socket.closeCode, other.closeCode], [1008, null]);
  const builtBytes = worker.counters[COUNTER.bytesOut];
  assert.ok(builtBytes > 32 * MIB && builtBytes < 33 * MIB, `${builtBytes}`);
});

Deno.test("deferred messages take no more than the worker's budget for requests", async () => {
  using worker = await Worker.start(4);
  const { settings, config } = worker.http.services;
  for (const socket of worker.sockets) {
    await socket.ask(GET, 7);
    await socket.ask(LONG_SET, 15);
    assert.equal(socket.closeCode, null);
  }
  const heldBytes = worker.counters[COUNTER.httpBodyBytesNow];
  const { requestBudgetBytes } = settings.memoryPlan(config);
  assert.ok(heldBytes <= requestBudgetBytes && heldBytes > requestBudgetBytes - 2 * MIB);
});

Deno.test("a command that blocks in a full queue leaves the usual space behind it", async () => {
  using worker = await Worker.start();
  const [socket] = worker.sockets;
  await socket.ask(GET, 7);
  await socket.ask(["BLPOP", "list", "0"]);
  await socket.ask(LONG_SET, 31);
  assert.equal(socket.closeCode, null);
  await socket.ask(LONG_SET);
  assert.equal(socket.closeCode, 1013);
});

Deno.test("the deferred writes of a client that leaves still run, up to a blocking command", async () => {
  using worker = await Worker.start();
  const [socket] = worker.sockets;
  await socket.ask(GET, 20);
  await socket.ask(["DELPREFIX", "nothing"]);
  await socket.ask(["INCR", "count"], 3);
  await socket.ask(["BLPOP", "list", "0"]);
  await socket.ask(["INCR", "count"]);
  worker.useRealTimers();
  socket.readyState = WebSocket.CLOSED;
  socket.onclose();
  await until("the client is gone", () => worker.counters[COUNTER.connectionsNow] === 0);
  assert.equal(await worker.run("GET", "count"), "3");
  await worker.run("RPUSH", "list", "kept");
  assert.equal(await worker.run("LLEN", "list"), 1);
  assert.equal(worker.counters[COUNTER.httpBodyBytesNow], 0);
});

Deno.test("a client that has left gets no more replies built than its output limit", async () => {
  using worker = await Worker.start();
  const [socket] = worker.sockets;
  await socket.ask(GET, 1000);
  worker.http.services.settings.clientOutputBytesMax = 10 * MIB;
  worker.useRealTimers();
  socket.readyState = WebSocket.CLOSED;
  socket.onclose();
  await until("the client is gone", () => worker.counters[COUNTER.connectionsNow] === 0);
  assert.ok(worker.counters[COUNTER.bytesOut] < 13 * MIB);
});

Deno.test("a pipeline yields to other clients after a long reply, and between deferred commands", async () => {
  using worker = await Worker.start();
  const [socket] = worker.sockets;
  let endTurn = (): void => {};
  worker.turns.wait = () =>
    new Promise((resolve) => {
      endTurn = resolve;
    });
  await socket.ask(["PING"], 1000);
  await socket.ask(GET, 2);
  await socket.ask(["PING"], 300);
  for (const [count, turnCount] of [[1001, 6], [1002, 6], [1252, 5]]) {
    for (let i = 0; i < turnCount; i++) {
      assert.equal(socket.replies.length, count);
      endTurn();
      await worker.read();
    }
  }
  assert.equal(socket.replies.length, 1302);
});

for (const [command, count] of [[GET, 100], [["PING"], 2 * HTTP_SOCKET_PENDING_MAX]] as const) {
  Deno.test(`replies to ${command[0]} that wait for the WAL defer further commands`, async () => {
    using worker = await Worker.start();
    const [socket] = worker.sockets;
    const sync = Promise.withResolvers<boolean>();
    worker.useRealTimers();
    worker.synced = sync.promise;
    await socket.ask([...command], count);
    await socket.ask(["INCR", "count"]);
    worker.http.service.sweep();
    worker.synced = null;
    assert.equal(await worker.run("GET", "count"), null);
    sync.resolve(true);
    socket.send = (text) => void socket.replies.push(JSON.parse(text));
    await until("all replies", () => socket.replies.length === count + 1);
    assert.equal(socket.closeCode, null);
  });
}

Deno.test("a backlog of pushed messages does not defer commands", async () => {
  using worker = await Worker.start();
  const [socket] = worker.sockets;
  socket.onmessage({ data: '{"subscribe":{"channels":["news"]}}' });
  for (let i = 0; i < 10; i++) await worker.run("PUBLISH", "news", "x".repeat(DOCUMENT_BYTES));
  assert.ok(worker.unreadBytes > 2 * MIB);
  socket.onmessage({ data: '{"unsubscribe":{"channels":["news"]}}' });
  assert.equal(await worker.run("PUBLISH", "news", "x"), 0);
});

Deno.test("a client with deferred commands is dropped if it reads nothing for --write-timeout", async () => {
  using worker = await Worker.start(3);
  const [slow, stalled, undeferred] = worker.sockets;
  worker.http.services.settings.writeTimeoutS = 2;
  for (const socket of [slow, stalled]) await socket.ask(GET, 50);
  await undeferred.ask(GET);
  for (const expected of [null, null, 1008, 1008]) {
    worker.http.service.sweep();
    assert.deepEqual(worker.sockets.map(({ closeCode }) => closeCode), [null, expected, null]);
    worker.timers!.advance(1000);
    await worker.read([slow]);
  }
});

Deno.test("a client with deferred commands is not idle", async () => {
  using worker = await Worker.start(2);
  await worker.sockets[0].ask(GET, 20);
  worker.http.services.settings.idleTimeoutS = 1;
  for (const session of worker.http.services.sessions.values()) session.lastCommandAtMs = -Infinity;
  worker.http.service.sweep();
  for (let i = 0; i < 20; i++) await worker.read();
  assert.deepEqual(worker.sockets.map(({ closeCode }) => closeCode), [null, 1000]);
});
