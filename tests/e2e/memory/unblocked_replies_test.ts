// suite: long, alone
// One write that unblocks many clients takes memory for its value once, not for each client.
import assert from "node:assert/strict";
import { connect, encodeCommand, plain } from "../../support/clients/resp_client.ts";
import { needsLinux } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { withClients } from "../../support/servers/envelope_loads.ts";
import { statusMib } from "../../support/servers/process_memory.ts";
import { startServer } from "../../support/servers/server.ts";
import { untilInfo } from "../../support/servers/server_numbers.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const LINUX = needsLinux("/proc");
const CLIENTS = 400, VALUE = "0123456789".repeat(100_000);
/** Unshared replies take about twice as much. */
const GROWN_MIB_MAX = 380;
const CASES = [
  {
    block: ["GETLEASE", "leased", "WAIT", "120000"],
    wake: ["SET", "leased", VALUE],
    expected: ["hit", VALUE, "0", "-1"],
  },
  {
    block: ["XREAD", "BLOCK", "0", "STREAMS", "s", "$"],
    wake: ["XADD", "s", "1-1", "f", VALUE],
    expected: ["s", "1-1", "f", VALUE],
  },
  {
    block: ["BLMOVE", "q", "q", "LEFT", "RIGHT", "0"],
    wake: ["RPUSH", "q", VALUE],
    expected: [VALUE],
  },
];

for (const workers of [1, 2]) {
  for (const { block, wake, expected } of CASES) {
    Deno.test(`clients in ${block[0]} share a reply with --workers ${workers}`, LINUX, async () => {
      using data = new DataDirectory();
      const flags = [
        ...data.flags("interval"),
        ...EVICT_ANY_KEY,
        "--maxmemory",
        "64mb",
        "--write-timeout",
        "600",
      ];
      await using server = await startServer({ workers, flags });
      using writer = await connect(server.port, { timeoutMs: 120_000 });
      await writer.command("GETLEASE", "leased", "LEASE", "120000");
      await withClients(server, CLIENTS, async (clients) => {
        for (const [i, client] of clients.entries()) {
          if (i % 3 === 0) await client.command("HELLO", "3");
          await client.send(encodeCommand(block));
          await client.send(encodeCommand(["ECHO", `${i}`]));
        }
        await untilInfo(writer, "blocked_clients", CLIENTS);
        const beforeMib = statusMib(server, "VmHWM");
        await writer.command(...wake);
        for (const [i, client] of clients.entries()) {
          const text = String(plain(await client.reply()));
          assert.ok(text === String(expected), `client ${i}: ${text.slice(0, 80)}`);
          assert.equal(plain(await client.reply()), `${i}`);
        }
        const grownMib = Math.ceil(statusMib(server, "VmHWM") - beforeMib);
        console.log(`${grownMib} of ${GROWN_MIB_MAX} MiB`);
        assert.ok(grownMib < GROWN_MIB_MAX, `${grownMib} MiB`);
      });
    });
  }
}

Deno.test("long replies that differ in one byte go to their own clients, in order", async () => {
  await using server = await startServer({ workers: 2 });
  using writer = await connect(server.port);
  for (const length of [5000, VALUE.length]) {
    const values = [..."abacbbca"].map((last) => VALUE.slice(0, length) + last);
    await withClients(server, values.length, async (clients) => {
      for (const [i, client] of clients.entries()) {
        await client.send(encodeCommand(["BLPOP", "q", "0"]));
        await untilInfo(writer, "blocked_clients", i + 1);
      }
      await writer.command("RPUSH", "q", ...values);
      for (const [i, client] of clients.entries()) {
        assert.ok(String(plain(await client.reply())) === `q,${values[i]}`, `client ${i}`);
      }
    });
  }
});

Deno.test(
  "HTTP requests that wait for a lease do not all copy the value at once",
  LINUX,
  async () => {
    await using server = await startServer({ workers: 1, flags: ["--maxmemory", "64mb"] });
    using writer = await connect(server.port, { timeoutMs: 120_000 });
    await writer.command("GETLEASE", "leased", "LEASE", "120000");
    const url = `http://127.0.0.1:${server.httpPort}/v1/keys/leased?lease=&wait=120000`;
    const value = VALUE.slice(0, 400_000), matches: Promise<boolean>[] = [];
    while (matches.length < 1500) {
      matches.push(fetch(url).then(async (response) => await response.text() === value));
      if (matches.length % 100 === 0) await untilInfo(writer, "blocked_clients", matches.length);
    }
    const beforeMib = statusMib(server, "VmHWM");
    await writer.command("SET", "leased", value);
    assert.ok((await Promise.all(matches)).every(Boolean));
    // All at once they take over 1,100 MiB.
    const grownMib = Math.ceil(statusMib(server, "VmHWM") - beforeMib);
    console.log(`${grownMib} MiB`);
    assert.ok(grownMib < 850, `${grownMib} MiB`);
  },
);
