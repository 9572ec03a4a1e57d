// suite: long
// How waits end, and in which order, over real sockets: disconnects, half-closes, rule changes and CLIENT PAUSE.
import assert from "node:assert/strict";
import { SocketPeer } from "../../support/clients/http_client.ts";
import {
  connect,
  encodeCommand,
  plain,
  type RespClient,
} from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { infoNumber, untilInfo } from "../../support/servers/server_numbers.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const RULES = "llm:* coalesce=10m";
const decoder = new TextDecoder();

class Clients implements Disposable {
  readonly #all: RespClient[] = [];

  constructor(readonly server: RunningServer, readonly admin: RespClient) {}

  async open(): Promise<RespClient> {
    this.#all.push(await connect(this.server.port));
    return this.#all.at(-1)!;
  }

  async ask(line: string): Promise<unknown> {
    return plain(await this.admin.command(...line.split(" ")));
  }

  /** Sends the commands over a new connection, and returns when one of them waits. */
  async block(...lines: string[]): Promise<RespClient> {
    const client = await this.open(), before = await infoNumber(this.admin, "blocked_clients");
    await client.send(lines.map((line) => decoder.decode(encodeCommand(line.split(" ")))).join(""));
    await this.untilBlocked(before + 1);
    return client;
  }

  async untilBlocked(count: number): Promise<void> {
    await untilInfo(this.admin, "blocked_clients", count);
  }

  [Symbol.dispose](): void {
    for (const client of [this.admin, ...this.#all]) client.close();
  }
}

/** Half-closes the connection, and returns all that the server still sends. */
async function halfClose(client: RespClient): Promise<string> {
  await client.closeWrite();
  return decoder.decode(await client.readToEnd());
}

Deno.test("every kind of wait ends with its client, its rule or its pause", async (t) => {
  await using server = await startServer({ workers: 2, flags: ["--cache-rule", RULES] });
  using clients = new Clients(server, await connect(server.port));
  const ask = (line: string) => clients.ask(line);

  await t.step("a blocking pop ends at a half-close, and earlier replies arrive", async () => {
    const client = await clients.block("SET a 1", "BLPOP jobs 0", "SET a 2");
    assert.equal(await halfClose(client), "+OK\r\n");
    assert.deepEqual([await ask("RPUSH jobs job"), await ask("LLEN jobs")], [1, 1]);
    assert.equal(await ask("GET a"), "1");
  });

  await t.step("a coalesced read gets its miss and no lease at a half-close", async () => {
    await ask("GET llm:a");
    const client = await clients.block("GET llm:a", "GET llm:b");
    assert.equal(await halfClose(client), "$-1\r\n$-1\r\n");
    // It would wait for ten minutes if the other client had the lease.
    assert.equal(await (await clients.open()).command("GET", "llm:b"), null);
  });

  await t.step("a half-close ends a paused pipeline with an error", async () => {
    await ask("CLIENT PAUSE 600000 WRITE");
    for (const write of ["INCR n", "BLPOP jobs 0"]) {
      const writer = await clients.block("PING", write, "INCR n");
      assert.match(await halfClose(writer), /^\+PONG\r\n-ERR .* were not run\r\n$/);
    }
    await ask("CLIENT UNPAUSE");
    assert.deepEqual([await ask("GET n"), await ask("LLEN jobs")], [null, 1]);
  });

  await t.step("a paused write does not run after its client has left", async () => {
    await ask("CLIENT PAUSE 600000 WRITE");
    const short = await clients.block("INCR n");
    const long = await clients.block("INCR n");
    await long.send(encodeCommand(["SET", "n", new Uint8Array(2 ** 20)]));
    short.close();
    long.close();
    await clients.untilBlocked(0);
    await ask("CLIENT UNPAUSE");
    assert.equal(await ask("GET n"), null);
  });

  await t.step("HTTP requests stop waiting when their client disconnects", async () => {
    await ask("GET llm:http");
    await ask("CLIENT PAUSE 600000 WRITE");
    const url = `http://127.0.0.1:${server.httpPort}`, leaving = new AbortController();
    const { signal } = leaving, headers = { "content-type": "application/json" };
    const requests = Promise.allSettled([
      fetch(`${url}/v1/keys/llm:http`, { signal }),
      fetch(`${url}/get?key=llm:http`, { signal }),
      fetch(`${url}/v1/keys/gone`, { method: "PUT", body: "v", signal }),
      fetch(`${url}/put`, { method: "POST", body: '{"key":"gone","value":"v"}', headers, signal }),
    ]);
    await clients.untilBlocked(4);
    leaving.abort();
    await requests;
    await clients.untilBlocked(0);
    await ask("CLIENT UNPAUSE");
    assert.equal(await ask("EXISTS gone"), 0);
  });

  await t.step("paused writes of all workers run in order of arrival", async () => {
    await ask("CLIENT PAUSE 600000 WRITE");
    const writers: RespClient[] = [];
    for (let i = 0; i < 12; i++) writers.push(await clients.block("INCR order"));
    await ask("CLIENT UNPAUSE");
    for (const [i, writer] of writers.entries()) assert.equal(plain(await writer.reply()), i + 1);
  });

  await t.step("a lease that ends without a value goes to the oldest coalesced read", async () => {
    await ask("GET llm:order");
    const readers: RespClient[] = [];
    for (let i = 0; i < 8; i++) readers.push(await clients.block("GET llm:order"));
    for (const [i, reader] of readers.entries()) {
      await ask("DEL llm:order");
      assert.equal(await reader.reply(), null);
      await clients.untilBlocked(readers.length - i - 1);
    }
  });

  await t.step("coalesced reads of all workers end when their rule is removed", async () => {
    await ask("GET llm:removed");
    const readers: RespClient[] = [];
    for (let i = 0; i < 4; i++) readers.push(await clients.block("GET llm:removed"));
    await clients.admin.command("CONFIG", "SET", "cache-rule", `${RULES} other:* max-age=1h`);
    await clients.untilBlocked(4);
    await ask("CONFIG SET cache-rule ");
    for (const reader of readers) assert.equal(await reader.reply(), null);
  });
});

Deno.test("a client that blocks during another's large upload takes no job after it leaves", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "64mb"] });
  using clients = new Clients(server, await connect(server.port));
  const upload = encodeCommand(["HSET", "model", "weights", "x".repeat(10_000_000)]);
  await (await clients.open()).send(upload.subarray(0, -10));
  (await clients.block("BLPOP jobs 0")).close();
  await clients.untilBlocked(0);
  assert.deepEqual([await clients.ask("RPUSH jobs job"), await clients.ask("LLEN jobs")], [1, 1]);
});

Deno.test("INFO and CLIENT LIST show what waiting clients wait for", async () => {
  await using server = await sharedServer({ workers: 1 });
  using observer = await connect(server.port);
  using timed = await connect(server.port);
  using untimed = await connect(server.port);
  using paused = await connect(server.port);
  await timed.send("BLPOP queue 100\r\n");
  await untimed.send("BLPOP queue 0\r\n");
  await untilInfo(observer, "blocked_clients", 2);
  await untilInfo(observer, "clients_in_timeout_table", 1);
  await observer.command("CLIENT", "PAUSE", "100000", "WRITE");
  await paused.send("PING\r\nSET key value\r\n");
  await untilInfo(observer, "blocked_clients", 3);
  assert.match(String(plain(await observer.command("CLIENT", "LIST"))), / flags=b .* cmd=set /);
  await observer.command("CLIENT", "UNPAUSE");
  await observer.command("RPUSH", "queue", "a", "b");
  await untilInfo(observer, "clients_in_timeout_table", 0);
});

Deno.test("a blocked client that leaves after a long pipeline takes no element", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "48mb"] });
  using observer = await connect(server.port);
  const set = encodeCommand(["SET", "key", new Uint8Array(2 * 2 ** 20)]);
  // Together they exceed the limit on a worker's input.
  const clients = await Promise.all(Array.from({ length: 40 }, () => connect(server.port)));
  for (const client of clients) await client.send("BLPOP queue 0\r\n");
  await untilInfo(observer, "blocked_clients", clients.length);
  await Promise.allSettled(clients.map((client) => client.send(set)));
  for (const client of clients) client.close();
  await untilInfo(observer, "blocked_clients", 0);
  await observer.command("RPUSH", "queue", "job");
  assert.equal(plain(await observer.command("LLEN", "queue")), 1);
});

Deno.test("waiting clients and monitors are not idle, and the end of a wait is activity", async () => {
  await using server = await sharedServer({ workers: 1 });
  using observer = await connect(server.port);
  using blocked = await connect(server.port);
  using monitor = await connect(server.port);
  await using socket = await SocketPeer.open(server.httpPort);
  const id = String(plain(await blocked.command("CLIENT", "ID")));
  await monitor.command("MONITOR");
  await blocked.send("BLPOP queue 0\r\n");
  socket.send({ command: ["BLPOP", "queue", "0"] });
  await untilInfo(observer, "blocked_clients", 2);
  using idle = await connect(server.port);
  await idle.command("CONFIG", "SET", "timeout", "3");
  await untilInfo(observer, "connected_clients", 4);
  await observer.command("CONFIG", "SET", "timeout", "0");
  assert.equal(await infoNumber(observer, "blocked_clients"), 2);
  await observer.command("RPUSH", "queue", "a", "b");
  await blocked.reply();
  const line = String(plain(await observer.command("CLIENT", "LIST", "ID", id)));
  const [age, idleS] = / age=(\d+) idle=(\d+) /.exec(line)!.slice(1).map(Number);
  assert.ok(idleS <= age - 2, line);
  assert.equal(await infoNumber(observer, "connected_clients"), 4);
});
