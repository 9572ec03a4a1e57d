// suite: long, alone
// The native back ends return freed memory to the system.
import assert from "node:assert/strict";
import { needsLinux } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { readInfo } from "../../support/servers/server_numbers.ts";

const MIB = 2 ** 20;

Deno.test("RSS falls after FLUSHALL", needsLinux("madvise"), async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
  using client = await connect(server.port, { timeoutMs: 60_000 });
  const rss = async () => (await readInfo(client)).number("used_memory_rss");
  const empty = await rss(), value = "v".repeat(100_000);
  for (let i = 0; i < 3000; i++) await client.command("SET", `key:${i}`, value);
  assert.ok(await rss() > empty + 250 * MIB);
  await client.command("FLUSHALL");
  await until("RSS is back", rss, (bytes) => bytes < empty + 60 * MIB, 30_000);
  await client.command("SET", "key", value);
  assert.equal(plain(await client.command("GET", "key")), value);
});
