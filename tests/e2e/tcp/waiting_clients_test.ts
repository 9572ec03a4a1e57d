// Blocking list and sorted set commands across workers: who is served, and when a wait ends.
import assert from "node:assert/strict";
import { connect, plain, type Reply, type RespClient } from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { until } from "../../support/polling.ts";

/** A reply as text, arrays with commas between. */
function shown(reply: Reply): string {
  return Array.isArray(reply) ? `[${reply.map(shown).join()}]` : String(plain(reply));
}

class Clients {
  readonly #open: RespClient[] = [];

  constructor(readonly server: RunningServer, readonly first: RespClient) {}

  async connect(): Promise<RespClient> {
    const client = await connect(this.server.port);
    this.#open.push(client);
    return client;
  }

  /** Has another client wait; resolves once it does, with the reply that it will get. */
  async wait(...words: string[]): Promise<{ reply: Promise<string>; client: RespClient }> {
    const client = await this.connect(), before = await this.waiting();
    const reply = client.command(...words).then(shown);
    await until("the client is blocked", async () => await this.waiting() !== before);
    return { reply, client };
  }

  waiting(): Promise<number> {
    return infoNumber(this.first, "blocked_clients");
  }

  [Symbol.dispose](): void {
    for (const client of this.#open) client[Symbol.dispose]();
  }
}

Deno.test("clients that wait for lists and sorted sets", async (t) => {
  await using server = await startServer({ workers: 2 });
  using first = await connect(server.port);
  using clients = new Clients(server, first);
  const run = async (...words: string[]) => shown(await first.command(...words));

  await t.step("each element goes to the client that has waited longest", async () => {
    const waits = [];
    for (let i = 0; i < 12; i++) {
      const pop = i % 2 === 0 ? "BLPOP" : "BRPOP";
      waits.push(await clients.wait(pop, ...(i % 3 === 0 ? ["other", "queue"] : ["queue"]), "0"));
    }
    for (let i = 0; i < 12; i++) {
      assert.equal(await run("RPUSH", "queue", `${i}`), "1");
      assert.equal(await waits[i].reply, `[queue,${i}]`);
    }
    assert.equal(await clients.waiting(), 0);
    assert.equal(await run("EXISTS", "queue", "other"), "0");
  });

  await t.step("several elements serve several clients, and the rest stays", async () => {
    const one = await clients.wait("BLPOP", "l", "0");
    const more = await clients.wait("BLMPOP", "0", "2", "no", "l", "RIGHT", "COUNT", "2");
    assert.equal(await run("RPUSH", "l", "a", "b", "c", "d"), "4");
    assert.equal(await one.reply, "[l,a]");
    assert.equal(await more.reply, "[l,[d,c]]");
    assert.equal(await run("LRANGE", "l", "0", "-1"), "[b]");
  });

  await t.step("a moved element serves the clients blocked on its destination", async () => {
    const from = await clients.wait("BLMOVE", "a", "b", "LEFT", "RIGHT", "0");
    const to = await clients.wait("BRPOPLPUSH", "b", "c", "0");
    await run("LPUSH", "a", "x");
    assert.deepEqual([await from.reply, await to.reply], ["x", "x"]);
    assert.equal(await run("LRANGE", "c", "0", "-1"), "[x]");
    assert.equal(await run("EXISTS", "a", "b"), "0");
  });

  await t.step(
    "transactions and scripts serve blocked clients with their final state, and never block",
    async () => {
      const waits = await clients.wait("BLPOP", "t", "0");
      await run("MULTI");
      for (const words of ["BLPOP none 0", "RPUSH t 1", "DEL t", "RPUSH t 2"]) {
        await run(...words.split(" "));
      }
      assert.equal(await run("EXEC"), "[null,1,1,1]");
      assert.equal(await waits.reply, "[t,2]");
      const again = await clients.wait("BLPOP", "t", "0");
      await run("EVAL", "redis.call('RPUSH', KEYS[1], 'a', 'b')", "1", "t");
      assert.equal(await again.reply, "[t,a]");
      assert.equal(await run("EVAL", "return redis.call('BLPOP', 'none', 0)", "0"), "null");
    },
  );

  await t.step("a list created by COPY or RENAME serves blocked clients", async () => {
    await run("RPUSH", "source", "a", "b");
    for (const command of ["COPY", "RENAME"]) {
      const waits = await clients.wait("BLPOP", "target", "0");
      await run(command, "source", "target");
      assert.equal(await waits.reply, "[target,a]", command);
      await run("DEL", "target");
    }
  });

  await t.step(
    "clients wait for lists or for sorted sets, and other types serve none",
    async () => {
      const list = await clients.wait("BLPOP", "typed", "0");
      const set = await clients.wait("BZPOPMIN", "typed", "0");
      await run("ZADD", "typed", "2", "b", "1", "a");
      assert.equal(await set.reply, "[typed,a,1]");
      await run("DEL", "typed");
      await run("SET", "typed", "text");
      await run("DEL", "typed");
      await run("RPUSH", "typed", "x");
      assert.equal(await list.reply, "[typed,x]");
    },
  );

  await t.step("an HTTP client blocks too, until it disconnects", async () => {
    const ask = async (signal: AbortSignal | null, ...command: string[]) => {
      const body = JSON.stringify(command), url = `http://127.0.0.1:${server.httpPort}/v1/command`;
      const headers = { "content-type": "application/json" };
      return await (await fetch(url, { method: "POST", headers, body, signal })).json();
    };
    const reply = ask(null, "BLPOP", "http", "0");
    while (await clients.waiting() === 0);
    await run("RPUSH", "http", "a");
    assert.deepEqual(await reply, { result: ["http", "a"] });
    const left = new AbortController(), gone = ask(left.signal, "BLPOP", "http", "0");
    while (await clients.waiting() === 0);
    left.abort();
    await assert.rejects(gone);
    await until("the client is gone", async () => await clients.waiting() === 0);
    assert.equal(await run("RPUSH", "http", "b"), "1");
    assert.equal(await run("LPOP", "http"), "b");
  });

  await t.step("a wait ends with its timeout, CLIENT UNBLOCK, or the connection", async () => {
    const client = await clients.connect(), beganAtMs = performance.now();
    assert.equal(shown(await client.command("BLPOP", "none", "0.05")), "null");
    assert.ok(performance.now() - beganAtMs >= 49);
    const id = shown(await client.command("CLIENT", "ID"));
    for (const how of ["TIMEOUT", "ERROR"]) {
      const reply = client.command("BLPOP", "none", "0").then(shown);
      while (await run("CLIENT", "UNBLOCK", id, how) !== "1");
      assert.match(await reply, how === "ERROR" ? /UNBLOCKED/ : /^null$/);
    }
    const gone = await clients.wait("BLPOP", "queue", "0");
    gone.reply.catch(() => {});
    gone.client[Symbol.dispose]();
    await until("the client is gone", async () => await clients.waiting() === 0);
    await run("RPUSH", "queue", "kept");
    assert.equal(await run("LRANGE", "queue", "0", "-1"), "[kept]");
  });
});
