// suite: long
// A real server whose disk cache file is in use, broken, missing or impossible to create.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { infoNumber, readInfo } from "../../support/servers/server_numbers.ts";
import { countMisses, fill, FLAGS, KEYS, PATIENT, startDurable } from "./disk_cache_load.ts";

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
    "a file of another size, or none, loses only the values on disk, for good",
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
  assert.equal(server.output().stderr.match(/disk cache/g)!.length, 1);
});

Deno.test("a file that is too large for its disk is refused before any space is taken", async () => {
  using data = new DataDirectory();
  const flags = ["--disk-cache", "64tb", "--disk-cache-dir", data.path];
  await using server = await startServer({ workers: 1, flags });
  assert.match(server.output().stderr, /cannot be used \(it needs \d+ bytes, and \d+ are free\)/);
});
