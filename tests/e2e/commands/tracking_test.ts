// Client-side caching: no client keeps a stale value, however the key was changed.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { joinBytes } from "../../../src/bytes/piecewise_bytes.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { ParkingClient } from "../../support/engine/parking_client.ts";
import {
  connect,
  encodeCommand,
  plain,
  type Reply,
  type RespClient,
} from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { readInfo } from "../../support/servers/server_numbers.ts";

const decoder = new TextDecoder();

/** A client of RESP3 with a cache of its own, as libraries have them. */
class CachingClient {
  readonly copies = new Map<string, Reply>();
  /** Replies that are waited for, in their order. */
  readonly #waiting: ((reply: Reply) => void)[] = [];
  readonly #client: RespClient;
  #isOver = false;

  private constructor(client: RespClient) {
    this.#client = client;
    void this.#read();
  }

  static async open(port: number, ...options: string[]): Promise<CachingClient> {
    const client = await connect(port);
    await client.command("HELLO", "3");
    await client.command("CLIENT", "TRACKING", "ON", ...options);
    return new CachingClient(client);
  }

  async #read(): Promise<void> {
    while (!this.#isOver) {
      const reply = await this.#client.reply(60_000).catch(() => undefined);
      if (reply === undefined) return;
      if (Array.isArray(reply) && plain(reply[0]) === "invalidate") this.#forget(reply[1]);
      else this.#waiting.shift()!(reply);
    }
  }

  #forget(keys: Reply): void {
    if (keys === null) this.copies.clear();
    else for (const key of keys as Uint8Array[]) this.copies.delete(decoder.decode(key));
  }

  /** The copy, or what the server has, which is kept from then on. */
  async get(key: string): Promise<Reply> {
    const copy = this.copies.get(key);
    if (copy !== undefined) return copy;
    // What is told of the key before this reply was of an older value.
    const sent = this.#client.send(`GET ${key}\r\n`);
    const value = await new Promise<Reply>((resolve) =>
      this.#waiting.push((reply) => {
        this.copies.set(key, reply);
        resolve(reply);
      })
    );
    await sent;
    return value;
  }

  close(): void {
    this.#isOver = true;
    this.#client.close();
  }
}

/** Waits until no copy differs from what the server has. */
async function settled(server: RunningServer, clients: readonly CachingClient[]): Promise<void> {
  using asker = await connect(server.port);
  const stale = async () => {
    const wrong: string[] = [];
    for (const [i, { copies }] of clients.entries()) {
      for (const [key, copy] of [...copies]) {
        const now = await asker.command("GET", key);
        if (`${plain(now)}` !== `${plain(copy)}`) wrong.push(`${i} ${key}: ${plain(copy)}`);
      }
    }
    return wrong;
  };
  await until("no client has an old value", stale, (wrong) => wrong.length === 0);
}

Deno.test("no client keeps a stale copy after a write, expiry, eviction or flush", async () => {
  await using server = await startServer({ workers: 2, flags: ["--maxmemory", "8mb"] });
  const options = [[], [], ["NOLOOP"], ["BCAST"], ["BCAST", "PREFIX", "k1"], [], [], []];
  const clients = await Promise.all(
    options.map((words) => CachingClient.open(server.port, ...words)),
  );
  const writers = await Promise.all(Array.from({ length: 4 }, () => connect(server.port)));
  let seed = 11;
  const random = (below: number) => (seed = (seed * 48271) % 2147483647) % below;
  const key = () => `k${random(60)}`;
  const writes: (() => string[][])[] = [
    () => [["SET", key(), `${random(1e6)}`]],
    () => [["SET", key(), `${random(1e6)}`, "PX", `${1 + random(30)}`]],
    () => [["DEL", key(), key()]],
    () => [["MULTI"], ["INCRBY", "k60", "1"], ["SET", key(), "in-exec"], ["EXEC"]],
    () => [["EVAL", "redis.call('SET', KEYS[1], ARGV[1])", "1", key(), `${random(1e6)}`]],
    () => [["RENAME", "k60", key()]],
    () => [["SET", `big${random(1000)}`, "x".repeat(12_000)]],
  ];
  const untilMs = performance.now() + 3000;
  const writing = writers.map(async (writer, i) => {
    for (let step = 0; performance.now() < untilMs; step++) {
      await writer.pipeline(writes[random(writes.length)]());
      if (i === 0 && step % 200 === 199) await writer.command("FLUSHALL");
    }
  });
  // Those with a prefix may keep what has it alone.
  const reading = clients.map(async (client, i) => {
    const read = () => client.get(i === 4 ? `k1${random(10)}` : key());
    while (performance.now() < untilMs) {
      await read();
      // A cache hit involves no I/O, so this loop would starve the writers.
      await setImmediate();
    }
    // The last write may have been a flush.
    await Promise.all(writing);
    for (let more = 0; more < 20; more++) await read();
  });
  await Promise.all([...writing, ...reading]);
  await settled(server, clients);
  const copies = clients.reduce((sum, client) => sum + client.copies.size, 0);
  assert.ok(copies > 20, `${copies} copies`);
  for (const client of [...clients, ...writers]) client.close();
});

Deno.test("tracking-table-max-keys invalidates the keys that it drops", async () => {
  await using server = await startServer({ workers: 2 });
  using asker = await connect(server.port);
  await asker.command("CONFIG", "SET", "tracking-table-max-keys", "1000");
  const clients = await Promise.all(
    Array.from({ length: 4 }, () => CachingClient.open(server.port)),
  );
  for (const [i, client] of clients.entries()) {
    for (let key = 0; key < 1000; key++) await client.get(`${i}:${key}`);
  }
  const info = await readInfo(asker);
  assert.equal(info.number("tracking_clients"), clients.length);
  const kept = info.number("tracking_total_keys");
  // Every so many reads some hundred are evicted at once.
  assert.ok(kept >= 700 && kept <= 1300, `${kept} keys`);
  await until(
    "what is given up is told",
    () => Promise.resolve(clients.reduce((sum, client) => sum + client.copies.size, 0)),
    (copies) => copies <= kept,
  );
  for (let key = 0; key < 1000; key += 7) await asker.command("SET", `2:${key}`, "new");
  await settled(server, clients);
  for (const client of clients) client.close();
  await until(
    "nobody keeps copies",
    async () => (await readInfo(asker)).number("tracking_clients"),
    (count) => count === 0,
  );
});

Deno.test("CLIENT TRACKING REDIRECT notifies a client on any worker", async () => {
  await using server = await startServer({ workers: 2 });
  using writer = await connect(server.port);
  for (let round = 0; round < 8; round++) {
    using reader = await connect(server.port);
    const listener = await connect(server.port);
    const id = await listener.command("CLIENT", "ID") as number;
    await listener.command("SUBSCRIBE", "__redis__:invalidate");
    const wrong = plain(await reader.command("CLIENT", "TRACKING", "ON", "REDIRECT", "999999"));
    assert.match(String(wrong), /does not exist/);
    const on = await reader.command("CLIENT", "TRACKING", "ON", "REDIRECT", `${id}`);
    assert.equal(plain(on), "+OK");
    assert.equal(await reader.command("CLIENT", "GETREDIR"), id);
    await reader.command("GET", "a");
    await writer.command("SET", "a", `${round}`);
    assert.deepEqual(plain(await listener.reply()), ["message", "__redis__:invalidate", ["a"]]);
    await writer.command("FLUSHALL");
    assert.deepEqual(plain(await listener.reply()), ["message", "__redis__:invalidate", null]);
    listener.close();
    await until(
      "the reader knows that nobody is told",
      async () => String(plain(await reader.command("CLIENT", "LIST"))),
      (list) => /flags=tR /.test(list),
    );
  }
});

Deno.test("the invalidation for a client's own write is sent with the reply", async () => {
  const invalidation = ">2\r\n$10\r\ninvalidate\r\n", ofKey = `${invalidation}*1\r\n$1\r\nk\r\n`;
  const writes = [
    ["SET k v", `+OK\r\n${ofKey}`],
    ["MULTI\r\nSET k v\r\nEXEC", `+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n${ofKey}`],
    ["FLUSHALL", `+OK\r\n${invalidation}_\r\n`],
  ];
  for (const mode of ["", " BCAST"]) {
    // A new server, because the last flush's invalidation may still be on its way to another worker.
    await using server = await startServer({ workers: 2 });
    using conn = await Deno.connect({ hostname: "127.0.0.1", port: server.port });
    const buffer = new Uint8Array(4096);
    const readOnce = async () => decoder.decode(buffer.subarray(0, (await conn.read(buffer))!));
    const ask = async (lines: string) => {
      const requests = lines.split("\r\n").map((line) => encodeCommand(line.split(" ")));
      await conn.write(joinBytes(requests));
      return await readOnce();
    };
    let greeting = await ask(`HELLO 3\r\nCLIENT TRACKING ON${mode}`);
    while (!greeting.includes("+OK\r\n")) greeting += await readOnce();
    for (const [request, expected] of writes) {
      for (let i = 0; i < 50; i++) {
        assert.match(await ask("EXISTS k"), /^:[01]\r\n$/);
        assert.equal(await ask(request), expected);
      }
    }
  }
});

Deno.test("the invalidation for a blocked client's write does not follow its reply", async () => {
  await using server = await startServer({ workers: 2 });
  // Enough connections that some pairs are on different workers.
  for (let i = 0; i < 12; i++) {
    using waiter = await connect(server.port), pusher = await connect(server.port);
    await waiter.pipeline([["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], ["LLEN", `to${i}`]]);
    await waiter.send(encodeCommand(["BLMOVE", `from${i}`, `to${i}`, "LEFT", "LEFT", "0"]));
    while (!String(plain(await pusher.command("CLIENT", "LIST"))).includes("flags=bt"));
    await pusher.command("RPUSH", `from${i}`, "job");
    const beforeReply = decoder.decode(await waiter.readRaw("$3\r\njob\r\n"));
    const withReply = await waiter.readRaw(`to${i}`, 0).then(
      (bytes) => decoder.decode(bytes),
      () => "",
    );
    assert.match(beforeReply + withReply, new RegExp(`invalidate[^]*to${i}`));
  }
});

Deno.test("a client's write invalidates its copy while another client's invalidation is in transit", async () => {
  const { engine } = new EnginePath(), { tracking } = engine.services.messages;
  const reader = new ParkingClient(engine, 1), other = new ParkingClient(engine, 2);
  engine.services.sessions.set(1, reader.session);
  for (const request of ["HELLO 3", "CLIENT TRACKING ON", "GET k"]) await reader.run(request);
  // Both run before the first invalidation is delivered.
  const writes = [other.run("SET k theirs"), reader.run("SET k own")];
  assert.match(decoder.decode(tracking.takeOwn(reader.session) ?? undefined), /invalidate/);
  await Promise.all(writes);
});
