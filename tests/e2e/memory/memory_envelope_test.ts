// suite: long, alone
// Peak RSS stays bounded under the loads of `envelope_loads.ts`, and RSS falls back afterwards.
import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import {
  DISK_LOADS,
  type Load,
  LOADS,
  SEARCH_LOADS,
  withClients,
} from "../../support/servers/envelope_loads.ts";
import { needs, needsAll, needsLinux } from "../../support/needs.ts";
import {
  connect,
  encodeCommand,
  plain,
  type RespClient,
} from "../../support/clients/resp_client.ts";
import { NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { resetPeak, statusMib } from "../../support/servers/process_memory.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { untilInfo } from "../../support/servers/server_numbers.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const LINUX = needsLinux("/proc");
const MAXMEMORY_MIB = 64, CONNECTIONS_MAX = 400, QUERIES_MIB = 128;
/** A worker keeps its pooled buffers and compiled code, which take about half of this. */
const KEPT_MIB = 80;

/**
 * The runtime, the store, one worker's pools, and the loads' part of what the memory plan does not
 * cover. With this `maxmemory`, the longest request and the overdraft have their minimum of 64 MiB.
 */
function boundMib({ overdraws, searches }: Load): number {
  const overdraftMib = overdraws ? MAXMEMORY_MIB + 2 * 64 : 0;
  const queriesMib = searches ? QUERIES_MIB : 0;
  return 128 + 1.5 * MAXMEMORY_MIB + 64 + 8 * 64 + CONNECTIONS_MAX / 64 + queriesMib + overdraftMib;
}

function untilBelow(server: RunningServer, mib: number): Promise<number> {
  const look = () => statusMib(server, "RssAnon");
  return until(`RSS is below ${mib} MiB`, look, (now) => now < mib, 120_000);
}

async function runLoads(
  t: Deno.TestContext,
  server: RunningServer,
  client: RespClient,
  loads: Readonly<Record<string, Load>>,
): Promise<void> {
  for (const [name, load] of Object.entries(loads)) {
    await t.step(name, async () => {
      resetPeak(server);
      await load.run(server);
      assert.equal(plain(await client.command("PING")), "+PONG");
      const peakMib = Math.ceil(statusMib(server, "VmHWM"));
      console.log(`${name}: ${peakMib} of ${Math.floor(boundMib(load))} MiB`);
      assert.ok(peakMib <= boundMib(load), `${peakMib} MiB`);
    });
  }
}

Deno.test("peak RSS stays within its bound, and falls back", LINUX, async (t) => {
  using data = new DataDirectory();
  const flags = [...data.flags("interval"), ...EVICT_ANY_KEY, "--maxmemory", `${MAXMEMORY_MIB}mb`];
  await using server = await startServer({ workers: 1, flags });
  using client = await connect(server.port, { timeoutMs: 60_000 });
  // The code for snapshots, Lua, JSON and HTTP is loaded on first use, and stays.
  await client.pipeline([["JSON.SET", "key", "$", "1"], ["EVAL", "return 1", "0"], ["SAVE"]]);
  await (await fetch(`http://127.0.0.1:${server.httpPort}/v1/keys/none/ttl`)).bytes();
  const emptyMib = statusMib(server, "RssAnon");
  await runLoads(t, server, client, LOADS);

  await client.command("FLUSHALL");
  const endMib = await untilBelow(server, emptyMib + KEPT_MIB);
  console.log(
    `anonymous memory: ${emptyMib.toFixed(0)} MiB at first, ${endMib.toFixed(0)} at the end`,
  );
});

Deno.test("the bound holds for queries", LINUX, async (t) => {
  const flags = ["--maxmemory", `${MAXMEMORY_MIB}mb`];
  await using server = await startServer({ workers: 1, flags });
  using client = await connect(server.port, { timeoutMs: 60_000 });
  await runLoads(t, server, client, SEARCH_LOADS);
});

Deno.test("the bound holds with a disk cache", LINUX, async (t) => {
  using data = new DataDirectory();
  const flags = [
    "--maxmemory",
    `${MAXMEMORY_MIB}mb`,
    "--disk-cache",
    "512mb",
    "--disk-cache-dir",
    data.path,
  ];
  await using server = await startServer({ workers: 1, flags });
  using client = await connect(server.port, { timeoutMs: 60_000 });
  await runLoads(t, server, client, DISK_LOADS);
});

Deno.test(
  "a cluster node takes at most four large values more than a standalone server",
  needsAll(LINUX, needs("nats-server")),
  async () => {
    const flags = [...EVICT_ANY_KEY, "--maxmemory", "256mb"],
      valueMib = 32,
      value = new Uint8Array(valueMib * 2 ** 20).fill(1);
    const write = async (server: RunningServer) => {
      using client = await connect(server.port, { timeoutMs: 120_000 });
      for (let i = 0; i < 10; i++) {
        assert.equal(
          plain(await client.command("SET", `${i}`, value)),
          "+OK",
        );
      }
    };
    using data = new DataDirectory();
    await using standalone = await startServer({
      workers: 1,
      flags: [...data.flags("interval"), ...flags],
    });
    await using group = await NodeGroup.start();
    const [nodes] = await Promise.all([group.addPair(...flags), write(standalone)]);
    await write(nodes[0]);
    await untilReply(nodes[1], /^1$/, "EXISTS", "9");
    const [standaloneMib, ...peaksMib] = [standalone, ...nodes].map((each) =>
      Math.ceil(statusMib(each, "VmHWM"))
    );
    console.log(
      `standalone: ${standaloneMib} MiB; primary and replica: ${peaksMib.join(", ")} MiB`,
    );
    assert.ok(Math.max(...peaksMib) <= standaloneMib + 4 * valueMib);
  },
);

Deno.test("a script that fills the overdraft takes its data and one copy", LINUX, async () => {
  using data = new DataDirectory();
  const memory = ["--maxmemory", "128mb", "--maxmemory-policy", "noeviction"];
  const flags = [...data.flags("always"), ...memory];
  await using server = await startServer({ workers: 1, flags });
  using client = await connect(server.port, { timeoutMs: 120_000 });
  const beforeMib = statusMib(server, "VmHWM");
  const emptyMib = statusMib(server, "RssAnon");
  const script = "for i = 1, 1e5 do redis.call('set', i, ARGV[1]) end";
  assert.match(String(plain(await client.command("EVAL", script, "0", "x".repeat(7000)))), /OOM/);
  const grownMib = statusMib(server, "VmHWM") - beforeMib;
  // The runtime takes 35 to 50 MiB more. A second copy would take 240.
  assert.ok(grownMib < 2 * 240 + 120, `${grownMib} MiB for 240 MiB of data`);

  // Neither the record's buffer nor the larger overdraft outlasts the data.
  await server.kill();
  await using restarted = await startServer({ workers: 1, flags });
  using other = await connect(restarted.port, { timeoutMs: 120_000 });
  assert.ok(Number(plain(await other.command("DBSIZE"))) > 30_000);
  await other.command("FLUSHALL");
  await untilInfo(other, "maxmemory_hard_limit", 240 * 2 ** 20);
  await untilBelow(restarted, emptyMib + KEPT_MIB);
});

Deno.test("2,000 clients take 30 MiB, which is returned when they leave", LINUX, async () => {
  await using server = await startServer({ workers: 1, flags: ["--io", "auto"] });
  const beforeMib = statusMib(server, "RssAnon"), ping = encodeCommand(["PING"]);
  await withClients(server, 2000, async (clients) => {
    for (let round = 0; round < 5; round++) {
      // All requests are ready at the same moment, as on a busy machine.
      Deno.kill(server.pid, "SIGSTOP");
      await Promise.all(clients.map((client) => client.send(ping)));
      Deno.kill(server.pid, "SIGCONT");
      for (const client of clients) await client.reply();
    }
    const grownMib = statusMib(server, "RssAnon") - beforeMib;
    assert.ok(grownMib < 30, `${grownMib} MiB`);
  });
  await untilBelow(server, beforeMib + 15);
});

Deno.test("connections that have ended leave no memory behind", LINUX, async () => {
  await using server = await startServer({ workers: 1, flags: ["--io", "auto"] });
  const visit = (count: number) =>
    Promise.all(Array.from({ length: 20 }, async () => {
      for (let i = 0; i < count / 20; i++) {
        using client = await connect(server.port);
        await client.command("QUIT");
        await client.ended();
      }
    }));
  await visit(20_000);
  const beforeMib = statusMib(server, "RssAnon");
  await visit(40_000);
  // The runtime's state for a socket has 280 bytes, which would add up to 11 MiB.
  await untilBelow(server, beforeMib + 4);
});
