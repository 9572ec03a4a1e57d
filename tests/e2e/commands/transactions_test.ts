// Transactions on real servers: atomic for other clients and across a crash, on every protocol.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

const WAIT_MS = 10_000;

Deno.test("WATCH notices expiry, and the changes of another worker's clients", async () => {
  using clock = new ServerClock();
  await using server = await startServer({ clock, workers: 2 });
  const clients = await Promise.all(Array.from({ length: 8 }, () => connect(server.port)));
  try {
    const [one, ...others] = clients;
    for (const other of others) {
      await one.command("SET", "k", "v");
      await one.command("WATCH", "k");
      await other.command("APPEND", "k", "w");
      const replies = await one.pipeline([["MULTI"], ["SET", "k", "lost"], ["EXEC"]]);
      assert.equal(replies[2], null);
      assert.equal(plain(await other.command("GET", "k")), "vw");
    }
    await one.pipeline([["SET", "k", "v", "PX", "60"], ["WATCH", "k"]]);
    clock.advance(61);
    const replies = await one.pipeline([["MULTI"], ["PING"], ["EXEC"]]);
    assert.equal(replies[2], null);
  } finally {
    for (const client of clients) client.close();
  }
});

Deno.test("a transaction stores and returns large values intact", async () => {
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port);
  const big = (byte: number, length: number) => new Uint8Array(length).fill(byte);
  const values = [big(1, 5_000_000), big(2, 17_000), big(3, 70_000), big(4, 300)];
  const replies = await client.pipeline([
    ["MULTI"],
    ...values.map((value, i) => ["SET", `big:${i}`, value]),
    ["MSET", "m1", values[1], "m2", values[3]],
    ["APPEND", "big:0", values[3]],
    ["COPY", "big:0", "copy"],
    ["GET", "big:0"],
    ["EXEC"],
  ]);
  const results = replies.at(-1) as Uint8Array[];
  assert.deepEqual(results.slice(0, 7).map(plain), [
    "+OK",
    "+OK",
    "+OK",
    "+OK",
    "+OK",
    5_000_300,
    1,
  ]);
  assert.deepEqual(results[7].length, 5_000_300);
  assert.deepEqual(results[7].subarray(5_000_000), values[3]);
  for (const [i, value] of values.entries()) {
    const got = await client.command("GETRANGE", `big:${i}`, "0", String(value.length - 1));
    assert.deepEqual(got, value);
  }
  assert.equal((await client.command("GET", "copy") as Uint8Array).length, 5_000_300);
  // What is dropped gives its memory back.
  const before = await numberOf(client, "memory", "used_memory");
  await client.pipeline([["MULTI"], ["SET", "other", values[0]], ["DISCARD"]]);
  using gone = await connect(server.port);
  await gone.pipeline([["MULTI"], ["SET", "other", values[0]]]);
  gone.close();
  const deadlineMs = performance.now() + WAIT_MS;
  while (await numberOf(client, "memory", "used_memory") > before) {
    assert.ok(performance.now() < deadlineMs);
  }
});

Deno.test("EXEC is atomic across kill -9, and its values are recovered", async () => {
  const directory = await Deno.makeTempDir({ prefix: "mayfly-transactions-" });
  try {
    const flags = ["--persistence", "on", "--fsync", "always", "--data-dir", directory];
    const server = await startServer({ workers: 2, flags });
    const answered = new Set<number>();
    const known: number[] = await Promise.all(Array.from({ length: 4 }, async (_, writer) => {
      let known = 0;
      try {
        using client = await connect(server.port);
        for (let i = 1;; i++) {
          const keys = Array.from({ length: 20 }, (_, k) => ["SET", `w${writer}:${k}`, String(i)]);
          const large = new Uint8Array(30_000).fill(i & 255);
          const replies = await client.pipeline([
            ["MULTI"],
            ...keys,
            ["SET", `w${writer}:large`, large],
            ["INCR", `w${writer}:count`],
            ["EXEC"],
          ]);
          assert.equal((replies.at(-1) as unknown[]).length, 22);
          known = i;
          answered.add(writer);
          if (i >= 60 && writer === 0 && answered.size === 4) await server.kill();
        }
      } catch (error) {
        assert.ok(!(error instanceof assert.AssertionError), String(error));
      }
      return known;
    }));
    await using again = await startServer({ workers: 2, flags });
    using client = await connect(again.port);
    for (const [writer, last] of known.entries()) {
      const keys = Array.from({ length: 20 }, (_, k) => `w${writer}:${k}`);
      const values = plain(await client.command("MGET", ...keys, `w${writer}:count`)) as string[];
      assert.equal(new Set(values).size, 1, `part of a transaction: ${values}`);
      const kept = Number(values[0]);
      assert.ok(kept >= last, `${kept} kept of ${last} acknowledged`);
      const large = await client.command("GET", `w${writer}:large`) as Uint8Array;
      assert.deepEqual(large, new Uint8Array(30_000).fill(kept & 255));
    }
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("EXEC returns the answers of other threads in command order", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await connect(server.port);
  using other = await connect(server.port);
  await other.command("CLIENT", "SETNAME", "other");
  // What a busy machine made slow, the server's first command perhaps, is nobody's answer.
  await client.command("CONFIG", "SET", "slowlog-log-slower-than", "-1");
  await client.command("SLOWLOG", "RESET");
  const replies = await client.pipeline([
    ["MULTI"],
    ["SET", "a", "1"],
    ["CLIENT", "LIST"],
    ["SLOWLOG", "LEN"],
    ["GET", "a"],
    ["CLIENT", "KILL", "nobody:1"],
    ["CONFIG", "RESETSTAT"],
    ["INFO", "clients"],
    ["EXEC"],
    ["PING"],
  ]);
  const [set, list, len, get, kill, reset, info] = plain(replies.at(-2)!) as string[];
  assert.match(list, /name=other /);
  assert.match(info, /^# Clients/);
  assert.deepEqual([set, len, get, kill, reset], ["+OK", 0, "1", "-ERR No such client", "+OK"]);
  assert.equal(plain(replies.at(-1)!), "+PONG");
});

Deno.test("CLIENT LIST shows who is in a transaction and what is watched", async () => {
  await using server = await sharedServer({ workers: 2 });
  using client = await connect(server.port);
  using looker = await connect(server.port);
  await client.command("CLIENT", "SETNAME", "me");
  const line = async () => {
    const lines = (plain(await looker.command("CLIENT", "LIST")) as string).split("\n");
    return lines.find((each) => each.includes(" name=me "))!;
  };
  assert.match(await line(), / flags=N .* multi=-1 watch=0 /);
  await client.pipeline([["WATCH", "a", "b", "a"], ["MULTI"], ["GET", "a"], ["SET", "b", "1"]]);
  assert.match(await line(), / flags=x .* multi=2 watch=2 .* cmd=set /);
  await client.command("EXEC");
  assert.match(await line(), / flags=N .* multi=-1 watch=0 .* cmd=exec /);
});

Deno.test("a list of commands over HTTP may hold a transaction, which ends with the request", async () => {
  await using server = await sharedServer({ workers: 1 });
  const post = async (body: unknown) => {
    const response = await fetch(`http://127.0.0.1:${server.httpPort}/v1/command`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
    return await response.json();
  };
  assert.deepEqual(
    await post([["MULTI"], ["SET", "a", 1], ["INCR", "a"], ["MGET", "a", "b"], ["EXEC"]]),
    [
      { result: "OK" },
      { result: "QUEUED" },
      { result: "QUEUED" },
      { result: "QUEUED" },
      { result: ["OK", 2, ["2", null]] },
    ],
  );
  assert.deepEqual(await post([["WATCH", "a"], ["MULTI"], ["SET", "a", "lost"]]), [
    { result: "OK" },
    { result: "OK" },
    { result: "QUEUED" },
  ]);
  assert.deepEqual(await post(["GET", "a"]), { result: "2" });
  assert.match(JSON.stringify(await post(["EXEC"])), /EXEC without MULTI/);
  using client = await connect(server.port);
  assert.deepEqual(
    plain((await client.pipeline([["MULTI"], ["GET", "a"], ["EXEC"]])).at(-1)!),
    ["2"],
  );
});

Deno.test("a WebSocket client has its own transactions", async () => {
  await using server = await sharedServer({ workers: 1 });
  const open = async () => {
    const socket = new WebSocket(`ws://127.0.0.1:${server.httpPort}/ws`);
    await new Promise((resolve, reject) => {
      socket.onopen = resolve;
      socket.onerror = reject;
    });
    let answer: (value: unknown) => void = () => {};
    socket.onmessage = ({ data }) => answer(JSON.parse(data).result);
    const ask = (...command: string[]) =>
      new Promise((resolve) => {
        answer = resolve;
        socket.send(JSON.stringify({ command }));
      });
    return { socket, ask };
  };
  const one = await open(), two = await open();
  assert.equal(await one.ask("WATCH", "k"), "OK");
  assert.equal(await one.ask("MULTI"), "OK");
  assert.equal(await two.ask("SET", "k", "two"), "OK");
  assert.equal(await one.ask("SET", "k", "one"), "QUEUED");
  assert.equal(await one.ask("EXEC"), null);
  assert.equal(await one.ask("MULTI"), "OK");
  assert.equal(await one.ask("GET", "k"), "QUEUED");
  assert.deepEqual(await one.ask("EXEC"), ["two"]);
  for (const { socket } of [one, two]) {
    const closed = new Promise((resolve) => socket.onclose = resolve);
    socket.close();
    await closed;
  }
});

async function numberOf(client: RespClient, section: string, name: string): Promise<number> {
  const info = plain(await client.command("INFO", section)) as string;
  return Number(new RegExp(`^${name}:(\\d+)`, "m").exec(info)![1]);
}
