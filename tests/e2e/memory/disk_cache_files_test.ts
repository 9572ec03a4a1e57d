// suite: long
// A real server whose disk cache file is in use, broken, missing or impossible to create.
import assert from "node:assert/strict";
import { gunzipSync } from "node:zlib";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { infoNumber, readInfo } from "../../support/servers/server_numbers.ts";
import {
  countMisses,
  fill,
  FLAGS,
  KEYS,
  PATIENT,
  startDurable,
  valueOf,
} from "./disk_cache_load.ts";

const MIB = 2 ** 20;

Deno.test("a server survives the loss of its disk cache file, and does not share it", async (t) => {
  using data = new DataDirectory();
  const path = `${data.path}/disk-cache.mfc`;

  await t.step("a file that another server uses", async () => {
    await using server = await startDurable(data);
    using client = await connect(server.port, PATIENT);
    await fill(client);
    await client.command("SAVE");
    const second = await runMayfly([
      "serve",
      "--port",
      "0",
      "--http-port",
      "0",
      "--persistence",
      "off",
      ...FLAGS,
      "--disk-cache-dir",
      data.path,
    ]);
    assert.match(second.stderr, /in use by another server/);
  });

  await t.step("a file that is truncated under the server", async () => {
    await using restarted = await startDurable(data);
    using other = await connect(restarted.port, PATIENT);
    Deno.truncateSync(path, 4 * MIB);
    assert.ok(await countMisses(other) > 500);
    await fill(other);
    await restarted.stop();
    assert.ok(restarted.output().stderr.includes("disk cache cannot be read"));
  });

  await t.step(
    "a truncated file, or none, loses only the values on disk, for good",
    async () => {
      for (const flags of [[], ["--disk-cache", "0"]]) {
        await using restarted = await startDurable(data, ...flags);
        using other = await connect(restarted.port, PATIENT);
        const keyCount = Number(await other.command("DBSIZE")), misses = await countMisses(other);
        assert.ok(misses > 500 && misses < KEYS.length && keyCount <= KEYS.length - misses);
        assert.match(
          restarted.output().stderr,
          /evicted: \d+ keys whose values were in the disk cache/,
        );
        if (flags.length === 0) await fill(other);
        else assert.doesNotMatch(String(plain(await other.command("INFO"))), /disk_cache|# Disk/);
      }
      await using restarted = await startDurable(data);
      using other = await connect(restarted.port, PATIENT);
      assert.equal(
        await infoNumber(other, "disk_cache_keys") -
            await infoNumber(other, "disk_cache_demotions") <= 0,
        true,
      );
    },
  );
});

Deno.test("a directory that cannot be used is one warning, and the server runs from memory", async () => {
  using data = new DataDirectory();
  Deno.writeTextFileSync(`${data.path}/file`, "");
  await using server = await startServer({
    workers: 1,
    flags: [...FLAGS, "--disk-cache-dir", `${data.path}/file/a`],
  });
  using client = await connect(server.port, PATIENT);
  await fill(client);
  assert.ok(await countMisses(client) > 0);
  assert.equal((await readInfo(client)).text("disk_cache_status"), "failed");
  assert.equal(server.output().stderr.match(/WARNING .*disk cache/g)!.length, 1);
});

Deno.test("a file that is too large for its disk is refused before any space is taken", async () => {
  using data = new DataDirectory();
  const flags = ["--disk-cache", "64tb", "--disk-cache-dir", data.path];
  await using server = await startServer({ workers: 1, flags });
  assert.match(server.output().stderr, /cannot be used \(it needs \d+ bytes, and \d+ are free\)/);
});

Deno.test("a file of 1533e30 keeps its values, also when it grows or cannot grow", async () => {
  using data = new DataDirectory();
  const fixture = new URL("../../fixtures/disk-cache-1533e30/", import.meta.url);
  for (const { name } of Deno.readDirSync(fixture)) {
    Deno.writeFileSync(
      `${data.path}/${name.slice(0, -".gz".length)}`,
      gunzipSync(Deno.readFileSync(new URL(name, fixture))),
    );
  }
  // The size of 32 MiB is never written, so the file can still return to 16.
  for (
    const [size, rounds] of [
      ["4mb", 0],
      ["32mb", 0],
      ["16mb", 4],
      ["64tb", 0],
      ["20mb", 4],
      ["20mb", 0],
    ] as const
  ) {
    await using server = await startDurable(
      data,
      "--disk-cache",
      size,
      "--maxmemory",
      rounds > 0 ? "4mb" : "16mb",
    );
    using client = await connect(server.port, PATIENT);
    assert.equal(KEYS.length - await countMisses(client), 355, size);
    assert.equal(server.output().stderr.includes("cannot grow"), size === "64tb");
    for (let round = 0; round < rounds; round++) {
      await client.pipeline(
        KEYS.slice(0, 150).map((key) => ["SET", `new${key}`, valueOf(key, 30_000)]),
      );
    }
    if (rounds > 0) assert.ok(await infoNumber(client, "disk_cache_carried_bytes") > 0);
    await server.kill();
  }
});
