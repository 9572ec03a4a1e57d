// Graceful shutdown on signals and SHUTDOWN.

import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { needsUnix } from "../../support/needs.ts";
import { assertSameBytes, payload } from "../../support/data/payload.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber, untilInfo } from "../../support/servers/server_numbers.ts";

const EXIT_MS_MAX = 60_000;
const MIB = 1 << 20;

for (const signal of ["SIGTERM", "SIGINT"] as const) {
  Deno.test(
    `server sends all pending replies on ${signal}, then closes and exits with 0`,
    needsUnix("signals"),
    async () => {
      await using server = await startServer({ workers: 2, flags: ["--maxmemory", "1gb"] });
      // Each exceeds the kernel's buffers, but takes little of the 5 s that a shutdown allows.
      const value = payload(8 * MIB, 1);
      const small = payload(5000, 2);
      const count = 2000;
      using witness = await connect(server.port);
      using reader = await connect(server.port, { timeoutMs: 20_000 });
      using pipeliner = await connect(server.port, { timeoutMs: 20_000 });
      using idle = await connect(server.port);
      assert.equal(plain(await witness.command("SET", "big", value)), "+OK");
      assert.equal(plain(await witness.command("SET", "small", small)), "+OK");
      assert.equal(plain(await idle.command("PING")), "+PONG");
      await reader.send("GET big\r\n");
      await reader.readRaw(`$${value.length}\r\n`);
      await pipeliner.send("GET small\r\n".repeat(count));
      // Most of them run only once their client reads.
      await until("all GETs have run or wait", async () => {
        const clients = `${plain(await witness.command("CLIENT", "LIST"))}`;
        const [, waiting] = clients.match(`:${pipeliner.localPort} .* qbuf=(\\d+) `)!;
        return await infoNumber(witness, "keyspace_hits") +
          Number(waiting) / "GET small\r\n".length;
      }, (gets) => gets === count + 1);
      Deno.kill(server.pid, signal);
      await idle.ended(); // has nothing owed
      await until("no worker accepts any more", async () => {
        try {
          (await connect(server.port)).close();
          return false;
        } catch (error) {
          return error instanceof Deno.errors.ConnectionRefused;
        }
      }, (isRefused) => isRefused);
      const reply = new Uint8Array([...new TextEncoder().encode("$5000\r\n"), ...small, 13, 10]);
      // Looked at afterwards: the server waits for seconds only.
      const [large, replies] = await Promise.all([
        reader.readRaw(value.length),
        pipeliner.readRaw(count * reply.length),
      ]);
      assertSameBytes(large, value);
      assert.equal((await reader.readToEnd()).length, 2);
      for (let at = 0; at < replies.length; at += reply.length) {
        assertSameBytes(replies.subarray(at, at + reply.length), reply, `reply at ${at}`);
      }
      await pipeliner.ended();
      assert.equal(await server.exit(EXIT_MS_MAX), 0);
      const { stderr } = server.output();
      assert.match(stderr, new RegExp(`stopping: ${signal}\n(?:.*\n)*.* stopped\n$`), stderr);
    },
  );
}

Deno.test(
  "server survives SIGHUP, and ignores a second signal within a second",
  needsUnix("signals"),
  async () => {
    using data = new DataDirectory();
    const server = await startServer({ workers: 1, flags: data.flags("interval") });
    using client = await connect(server.port);
    Deno.kill(server.pid, "SIGHUP");
    await until("it is logged", () => Promise.resolve(server.output().stderr), (text) => {
      return text.includes("SIGHUP is ignored");
    });
    assert.equal(plain(await client.command("SET", "k", "v")), "+OK");
    // Two kinds, since one kind would count once where the process has not seen the first.
    Deno.kill(server.pid, "SIGINT");
    Deno.kill(server.pid, "SIGTERM");
    assert.equal(await server.exit(EXIT_MS_MAX), 0);
    assert.match(server.output().stderr, / stopped\n$/);
  },
);

Deno.test("server finishes a running pipeline before it stops", async () => {
  await using server = await startServer({ workers: 1, flags: ["--enable-debug-command", "yes"] });
  using client = await connect(server.port);
  const count = 20;
  await client.send("DEBUG SLEEP 0.01\r\n".repeat(count));
  await client.readRaw("+OK\r\n");
  assert.equal(await server.stop(), 0);
  assert.equal(new TextDecoder().decode(await client.readToEnd()), "+OK\r\n".repeat(count - 1));
});

Deno.test("server does not wait for blocked or paused commands when it stops", async () => {
  await using server = await startServer({ workers: 1 });
  using witness = await connect(server.port);
  using blocked = await connect(server.port);
  using paused = await connect(server.port);
  await blocked.send("BLPOP queue 0\r\n");
  await untilInfo(witness, "blocked_clients", 1);
  await blocked.send("PING\r\n");
  assert.equal(plain(await witness.command("CLIENT", "PAUSE", "60000", "WRITE")), "+OK");
  await paused.send("PING\r\nSET k v\r\n");
  await paused.readRaw("+PONG\r\n");
  assert.equal(await server.stop(), 0);
  assert.doesNotMatch(server.output().stderr, /shutdown timed out/);
  for (const client of [blocked, paused]) assert.equal((await client.readToEnd()).length, 0);
});

Deno.test("SHUTDOWN ends the server with 0 and without a reply", async () => {
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port);
  using other = await connect(server.port);
  assert.equal(plain(await client.command("SHUTDOWN", "SAVE"))?.toString().slice(0, 4), "-ERR");
  assert.equal(plain(await client.command("SHUTDOWN", "NOPE")), "-ERR syntax error");
  assert.equal(plain(await other.command("PING")), "+PONG");
  await client.send("SET a 1\r\nSHUTDOWN NOSAVE\r\nSET a 2\r\n");
  assert.equal(new TextDecoder().decode(await client.readToEnd()), "+OK\r\n");
  assert.equal((await other.readToEnd()).length, 0);
  assert.equal(await server.exit(EXIT_MS_MAX), 0);
  assert.match(server.output().stderr, /stopping: SHUTDOWN\n/);
});
