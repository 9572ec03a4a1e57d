// suite: long
// The disk cache in a server with two workers: every protocol, metrics, settings and a restart.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { infoNumber, readInfo, untilInfo } from "../../support/servers/server_numbers.ts";
import { countMisses, fill, KEYS, PATIENT, startDurable, valueOf } from "./disk_cache_load.ts";

const MIB = 2 ** 20;

Deno.test("values on disk are served by every protocol, and survive a restart", async (t) => {
  using data = new DataDirectory();
  await using server = await startDurable(data);
  using client = await connect(server.port, PATIENT);
  await client.command("SET", "large", valueOf("large", 3 * MIB));
  await client.command("SET", "replaced", valueOf("replaced", MIB));
  await fill(client);

  await t.step("RESP, text and HTTP", async () => {
    assert.ok(await infoNumber(client, "disk_cache_keys") > 1000);
    const url = `http://127.0.0.1:${server.httpPort}`;
    assert.equal(await (await fetch(`${url}/v1/keys/large`)).text(), valueOf("large", 3 * MIB));
    assert.equal((await (await fetch(`${url}/get?key=key:0`)).json()).value, valueOf("key:0"));
    const headers = { "content-type": "application/json" },
      body = JSON.stringify(["MGET", ...KEYS.slice(100, 700)]);
    const { result } = await (await fetch(`${url}/v1/command`, { method: "POST", headers, body }))
      .json();
    assert.deepEqual(result, KEYS.slice(100, 700).map((key) => valueOf(key)));
    using text = await connect(server.port);
    await text.send("GET key:4\n");
    await text.closeWrite();
    assert.equal(new TextDecoder().decode(await text.readToEnd()), `${valueOf("key:4")}\n`);
    // The new value is received into the store before the command waits for the old one.
    const old = await client.command("SET", "replaced", valueOf("new", 2 * MIB), "GET");
    assert.equal(plain(old), valueOf("replaced", MIB));
    assert.equal(plain(await client.command("GET", "replaced")), valueOf("new", 2 * MIB));
    assert.equal(await countMisses(client), 0);
    await untilInfo(client, "client_value_bytes", 0);
  });

  await t.step("metrics and settings", async () => {
    const info = await readInfo(client);
    for (const name of ["hits", "memory_hits", "used", "read_p99_usec", "drive_writes_per_day"]) {
      assert.ok(info.number(`disk_cache_${name}`) > 0, name);
    }
    const metrics = await (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text();
    assert.match(metrics, /^mayfly_disk_cache_read_duration_seconds_count [1-9]/m);
    assert.match(metrics, /^mayfly_disk_cache_evicted_keys_total\{cause="disk_full"\} 0$/m);
    for (const [name, value] of [["maxmemory-policy", "volatile-lru"], ["admission", "tinylfu"]]) {
      assert.match(
        String(plain(await client.command("CONFIG", "SET", name, value))),
        /the disk cache is on/,
      );
    }
    assert.equal(
      plain(await client.command("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu")),
      "+OK",
    );
  });

  await t.step("kill -9, with a snapshot and a WAL", async () => {
    await client.command("SAVE");
    await client.pipeline(KEYS.slice(0, 300).map((key) => ["SET", key, valueOf(key)]));
    await server.kill();
    await using restarted = await startDurable(data);
    using other = await connect(restarted.port, PATIENT);
    assert.equal(await infoNumber(other, "disk_cache_read_bytes"), 0);
    assert.equal(await countMisses(other), 0);
  });
});
