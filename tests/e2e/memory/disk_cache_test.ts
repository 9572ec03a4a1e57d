// The disk cache in a real server, before and after a crash.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { FLAGS, KEYS, PATIENT, valueOf } from "./disk_cache_load.ts";

Deno.test("values that exceed the memory are served from disk, also after kill -9", async () => {
  using data = new DataDirectory();
  const flags = [...data.flags("always"), ...FLAGS, "--maxmemory", "8mb", "--disk-cache", "64mb"];
  const sets = KEYS.slice(0, 200).map((key) => ["SET", key, valueOf(key, 60_000)]);
  for (const isRestarted of [false, true]) {
    await using server = await startServer({ workers: 1, flags });
    using client = await connect(server.port, PATIENT);
    if (!isRestarted) await client.pipeline(sets);
    assert.ok(await infoNumber(client, "disk_cache_keys") > 50);
    const script = "return redis.call('mget', unpack(ARGV))", first = KEYS.slice(0, 5);
    assert.deepEqual(
      plain(await client.command("EVAL", script, "0", ...first)),
      first.map((key) => valueOf(key, 60_000)),
    );
    for (const [, key, value] of sets) {
      assert.ok(plain(await client.command("GET", key)) === value, key);
    }
    assert.ok(await infoNumber(client, "disk_cache_hits") > 50);
    if (!isRestarted) await server.kill();
  }
});
