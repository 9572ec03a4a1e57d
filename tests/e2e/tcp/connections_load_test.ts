// suite: long, alone
// Thousands of connections: their memory, abrupt disconnections, and running out of descriptors.
import assert from "node:assert/strict";
import net from "node:net";
import { until } from "../../support/polling.ts";
import { needsPlatform, needsUnix } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber, readInfo, untilInfo } from "../../support/servers/server_numbers.ts";
import { connectMany } from "./connections_setup.ts";

const IDLE_COUNT = 10_000;
/** Both ends of every connection, here and in the server, and what else a process has open. */
const DESCRIPTORS_MIN = IDLE_COUNT + 1500;

/** Descriptors that this process, and so a server it starts, may open; Infinity where nobody says. */
function descriptorLimit(): number {
  try {
    const limits = Deno.readTextFileSync("/proc/self/limits");
    return Number(/^Max open files\s+(\d+)/m.exec(limits)?.[1] ?? Infinity);
  } catch {
    return Infinity;
  }
}

const crowd = needsPlatform(
  descriptorLimit() >= DESCRIPTORS_MIN,
  `a limit of ${DESCRIPTORS_MIN} open files (ulimit -n)`,
);

Deno.test({
  name: "server keeps 10,000 idle connections cheaply and answers each of them",
  ...crowd,
  fn: async () => {
    await using server = await startServer({
      workers: 1,
      flags: ["--max-clients", String(IDLE_COUNT + 10)],
    });
    using witness = await connect(server.port);
    const before = await infoNumber(witness, "used_memory_rss");
    const clients = await connectMany(server.port, IDLE_COUNT);
    try {
      await untilInfo(witness, "connected_clients", IDLE_COUNT + 1, 30_000);
      const each = (await infoNumber(witness, "used_memory_rss") - before) / IDLE_COUNT;
      console.log(`${Math.round(each)} bytes of RSS for each idle connection`);
      assert.ok(each < 16_384, `${each} bytes of RSS for each`);
      for (let from = 0; from < IDLE_COUNT; from += 500) {
        const group = clients.slice(from, from + 500);
        const replies = await Promise.all(group.map((client) => client.command("PING")));
        assert.ok(replies.every((reply) => plain(reply) === "+PONG"));
      }
      const info = await readInfo(witness);
      assert.equal(info.number("client_output_buffer_limit_disconnections"), 0);
      assert.equal(info.number("clients_output_buffer_bytes"), 0);
    } finally {
      for (const client of clients) client.close();
    }
    await untilInfo(witness, "connected_clients", 1, 30_000);
    assert.ok(await infoNumber(witness, "clients_query_buffer_bytes") < 100_000);
    assert.ok(await infoNumber(witness, "used_memory_rss") < before + 2 * IDLE_COUNT * 16_384);
  },
});

Deno.test(
  "server accepts the next client promptly after many that left the backlog",
  needsUnix("SIGSTOP"),
  async () => {
    await using server = await startServer({ workers: 1 });
    using witness = await connect(server.port);
    Deno.kill(server.pid, "SIGSTOP");
    try {
      for (let i = 0; i < 200; i++) {
        const client = net.connect(server.port, "127.0.0.1");
        await new Promise((resolve) => client.once("connect", resolve));
        const closed = new Promise((resolve) => client.once("close", resolve));
        client.resetAndDestroy();
        await closed;
      }
    } finally {
      Deno.kill(server.pid, "SIGCONT");
    }
    // A pause for each of them would take longer than a client waits.
    using next = await connect(server.port, { timeoutMs: 10_000 });
    assert.equal(plain(await next.command("PING")), "+PONG");
    assert.doesNotMatch(server.output().stderr, /cannot accept/);
    assert.equal(plain(await witness.command("PING")), "+PONG");
  },
);

Deno.test("server survives clients that connect and disconnect abruptly in every way", async () => {
  await using server = await startServer({ workers: 1 });
  using witness = await connect(server.port);
  for (let round = 0; round < 20; round++) {
    const clients = await connectMany(server.port, 50);
    await Promise.all(clients.map(async (client, i) => {
      if (i % 5 === 1) await client.send("GET k\r\n".repeat(1000)); // replies that nobody reads
      if (i % 5 === 2) await client.send("*3\r\n$3\r\nSET\r\n");
      if (i % 5 === 3) await client.closeWrite();
      if (i % 5 === 4) await client.command("PING");
      client.close();
    }));
  }
  await untilInfo(witness, "connected_clients", 1);
  assert.ok(await infoNumber(witness, "total_connections_received") >= 1000);
  await untilInfo(witness, "clients_output_buffer_bytes", 0);
  assert.ok(await infoNumber(witness, "clients_query_buffer_bytes") < 100_000);
});

Deno.test("server forgets a thousand clients that CLIENT KILL ends", async () => {
  await using server = await startServer({ workers: 1 });
  using witness = await connect(server.port);
  const clients = await connectMany(server.port, 1000);
  try {
    await untilInfo(witness, "connected_clients", 1001);
    assert.equal(plain(await witness.command("CLIENT", "KILL", "TYPE", "normal")), 1000);
    await Promise.all(clients.map((client) => client.ended()));
    await until(
      "only the asker is left",
      () => infoNumber(witness, "connected_clients"),
      (n) => n === 1,
    );
  } finally {
    for (const client of clients) client.close();
  }
});

Deno.test(
  "server survives running out of descriptors and accepts again when some are free",
  needsUnix("ulimit"),
  async () => {
    await using server = await startServer({ workers: 1, openFilesMax: 150 });
    using witness = await connect(server.port);
    /** How many of 30 new clients have an answer while all of them are there. */
    const served = async () => {
      const clients = await Promise.all(
        Array.from({ length: 30 }, () => connect(server.port, { timeoutMs: 1000 })),
      );
      // Those that were not accepted wait in the kernel's queue.
      const replies = await Promise.allSettled(clients.map((client) => client.command("PING")));
      for (const client of clients) client.close();
      return replies.filter(({ status }) => status === "fulfilled").length;
    };
    // Nothing limits the number of HTTP's connections: those of clients that have vanished may take all files.
    const others: Deno.Conn[] = [];
    try {
      const { stderr } = server.output();
      await until("no descriptor is left", async () => {
        try {
          others.push(await Deno.connect({ hostname: "127.0.0.1", port: server.httpPort }));
        } catch {
          // HTTP does not listen for a moment, since it found none.
        }
        return server.output().stderr.slice(stderr.length);
      }, (text) => text.includes("Too many open files"));
      assert.equal(plain(await witness.command("PING")), "+PONG");
      await until("the server answers them all", served, (count) => count === 30, 60_000);
    } finally {
      for (const other of others) other.close();
    }
  },
);
