// suite: long
// A real server that starts with a smaller disk cache.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { fileHeader, SECTOR_BYTES } from "../../../src/disk_cache/ring_file.ts";
import { connect, type RespClient } from "../../support/clients/resp_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { countMisses, fill, KEYS, PATIENT, startDurable } from "./disk_cache_load.ts";

const MIB = 2 ** 20;
const MEAN_VALUE_BYTES = 18_072;

Deno.test("a smaller --disk-cache keeps what fits, and prefers values that were read", async () => {
  using data = new DataDirectory();
  const path = `${data.path}/disk-cache.mfc`, hot = KEYS.slice(0, 100);
  const run = async (
    size: string,
    capacityBytes: number,
    use: (client: RespClient) => Promise<void>,
    memory = "8mb",
  ): Promise<void> => {
    await using server = await startDurable(data, "--disk-cache", size, "--maxmemory", memory);
    using client = await connect(server.port, PATIENT);
    assert.equal(Deno.statSync(path).size, SECTOR_BYTES + capacityBytes);
    assert.equal(existsSync(`${path}.old`), false);
    await client.command("CLIENT", "NO-TOUCH", "ON");
    await use(client);
    await server.kill();
  };
  const hasAll = async (client: RespClient): Promise<void> =>
    assert.equal(await countMisses(client), 0);
  await run("56mb", 56 * MIB, fill);
  // The file grows, and its ring wraps.
  await run("64mb", 64 * MIB, fill);
  await run("64m", 64e6, hasAll);

  // A move that was interrupted before any value left can still take another size.
  Deno.renameSync(path, `${path}.old`);
  Deno.writeFileSync(path, fileHeader({ capacityBytes: 4 * MIB, growth: [] }));
  await run("56mb", 56 * MIB, async (client) => {
    await hasAll(client);
    await fill(client);
  });

  // One that was interrupted later ends at its own size.
  Deno.writeFileSync(`${path}.old`, fileHeader({ capacityBytes: 64e6, growth: [] }));
  await run("16mb", 56 * MIB, async (client) => {
    await hasAll(client);
    await client.command("CLIENT", "NO-TOUCH", "OFF");
    await client.command("MGET", ...hot);
    await client.command("SAVE");
  });

  // The file is now full, so a read whose copies exceeded the memory would evict keys.
  await run("16mb", 16 * MIB, async (client) => {
    assert.equal(Number(await client.command("EXISTS", ...hot)), hot.length);
    const count = Number(await client.command("DBSIZE"));
    assert.ok(count * MEAN_VALUE_BYTES > 0.95 * 16 * MIB, `${count} keys`);
    assert.equal(await countMisses(client), KEYS.length - count);
  }, "64mb");
});
