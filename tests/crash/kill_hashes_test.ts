// suite: long
// Hashes across a kill: acknowledged fields survive, old fields do not return, and large hashes
// survive RENAME and COPY.
import assert from "node:assert/strict";
import { until } from "../support/polling.ts";
import { DataDirectory, wholeState } from "../support/servers/data_directory.ts";
import { connect, plain, type RespClient } from "../support/clients/resp_client.ts";
import { startServer } from "../support/servers/server.ts";
import { ServerClock } from "../support/servers/server_clock.ts";

const LARGE_FIELDS = 100_000;
const FIELDS_PER_COMMAND = 5000;

Deno.test("a hash that is recreated after it expired or was emptied has only its new field after a kill", async () => {
  using clock = new ServerClock();
  using data = new DataDirectory();
  const flags = data.flags("always");
  const server = await startServer({ clock, workers: 2, flags });
  const lives = ["key", "fields", "removed", "large"];
  try {
    using client = await connect(server.port);
    for (const key of lives) await client.command("HSET", key, "old", "1", "older", "2");
    await client.command("HSET", "large", ...pairs(0, 500));
    // The old hashes are in a snapshot, and the new ones in the WAL.
    assert.equal(plain(await client.command("SAVE")), "+OK");
    await client.command("HSET", "key", "late", "3");
    await client.command("PEXPIRE", "key", "60");
    await client.command("PEXPIRE", "large", "60");
    await client.command("HPEXPIRE", "fields", "60", "FIELDS", "2", "old", "older");
    await client.command("HDEL", "removed", "old", "older");
    clock.advance(61);
    for (const key of lives) assert.equal(await client.command("HLEN", key), 0, key);
    for (const key of lives) {
      assert.equal(plain(await client.command("HSET", key, "new", "3")), 1);
    }
    await server.kill();
    await using again = await startServer({ clock, workers: 1, flags });
    using reader = await connect(again.port);
    for (const key of lives) {
      assert.deepEqual(plain(await reader.command("HGETALL", key)), ["new", "3"], key);
      assert.equal(plain(await reader.command("PTTL", key)), -1, key);
    }
  } finally {
    await server.kill();
  }
});

Deno.test("a hash that is recreated after eviction has only its new field after a kill", async () => {
  using data = new DataDirectory();
  const limits = ["--maxmemory", "16mb", "--maxmemory-policy", "allkeys-lru"];
  const flags = [...data.flags("always"), ...limits];
  const server = await startServer({ workers: 1, flags });
  try {
    using client = await connect(server.port);
    const names = Array.from({ length: 50 }, (_, i) => `hash:${i}`), filler = "x".repeat(10_000);
    await client.pipeline(names.map((name) => ["HSET", name, "old", "1", "older", "2"]));
    for (let i = 0; i < 4000; i += 100) {
      await client.pipeline(
        Array.from({ length: 100 }, (_, j) => ["SET", `filler:${i + j}`, filler]),
      );
    }
    const gone: string[] = [];
    for (const name of names) {
      if (plain(await client.command("EXISTS", name)) === 0) gone.push(name);
    }
    assert.ok(gone.length > 0, "nothing was evicted");
    for (const name of gone) {
      assert.equal(plain(await client.command("HSET", name, "new", "3")), 1);
    }
    await server.kill();
    await using again = await startServer({ workers: 1, flags });
    using reader = await connect(again.port);
    let left = 0;
    for (const name of gone) {
      const fields = plain(await reader.command("HGETALL", name)) as string[];
      // It may have been evicted again, but no old field may return.
      if (fields.length === 0) continue;
      assert.deepEqual(fields, ["new", "3"], name);
      left++;
    }
    assert.ok(left > 0, "all were evicted again");
  } finally {
    await server.kill();
  }
});

Deno.test("fields keep their expiry times across kills, from the WAL and from a snapshot", async () => {
  using data = new DataDirectory();
  const flags = data.flags("always"), atMs = Date.now() + 3_600_000, soonMs = Date.now() + 400;
  let server = await startServer({ workers: 2, flags });
  try {
    using client = await connect(server.port);
    for (const key of ["small", "large"]) {
      await client.command("HSET", key, "never", "1", "late", "2", "soon", "3", "moved", "4");
      if (key === "large") await client.command("HSET", key, ...pairs(0, 1000));
      await client.command("HPEXPIREAT", key, `${atMs}`, "FIELDS", "2", "late", "moved");
      await client.command("HPEXPIREAT", key, `${soonMs}`, "FIELDS", "1", "soon");
      await client.command("HINCRBY", key, "late", "5");
      await client.command("HPERSIST", key, "FIELDS", "1", "moved");
    }
    for (const round of ["log", "snapshot", "both"]) {
      if (round === "snapshot") {
        using writer = await connect(server.port);
        assert.equal(plain(await writer.command("SAVE")), "+OK");
        await writer.command("HPEXPIREAT", "large", `${atMs + 1}`, "FIELDS", "1", "field:7");
      }
      await server.kill();
      server = await startServer({ workers: 1, flags });
      using reader = await connect(server.port);
      for (const key of ["small", "large"]) {
        await until(
          "the field has run out",
          async () => plain(await reader.command("HEXISTS", key, "soon")),
          (found) => found === 0,
        );
        const names = ["never", "late", "soon", "moved", "nobody"];
        assert.deepEqual(
          plain(await reader.command("HPEXPIRETIME", key, "FIELDS", "5", ...names)),
          [-1, atMs, -2, -1, -2],
          `${key} from the ${round}`,
        );
        assert.equal(plain(await reader.command("HGET", key, "late")), "7");
      }
      if (round === "both") {
        const moment = await reader.command("HPEXPIRETIME", "large", "FIELDS", "1", "field:7");
        assert.deepEqual(plain(moment), [atMs + 1]);
      }
    }
  } finally {
    await server.kill();
  }
});

Deno.test("RENAME and COPY of a hash of 100,000 fields survive a kill under --fsync always", async () => {
  using data = new DataDirectory();
  const flags = data.flags("always");
  let server = await startServer({ workers: 2, flags });
  try {
    using client = await connect(server.port);
    for (let from = 0; from < LARGE_FIELDS; from += FIELDS_PER_COMMAND) {
      await client.command("HSET", "large", ...pairs(from, from + FIELDS_PER_COMMAND));
    }
    assert.equal(plain(await client.command("COPY", "large", "copied")), 1);
    assert.equal(plain(await client.command("RENAME", "large", "renamed")), "+OK");
    assert.deepEqual(
      (await client.pipeline([
        ["MULTI"],
        ["HSET", "renamed", "in", "exec"],
        ["COPY", "renamed", "other", "DB", "1"],
        ["HDEL", "renamed", "field:0"],
        ["EXEC"],
      ])).map(plain).at(-1),
      [1, 1, 1],
    );
    await server.kill();
    server = await startServer({ workers: 2, flags });
    for (const round of ["log", "snapshot"]) {
      using reader = await connect(server.port);
      assert.equal(plain(await reader.command("EXISTS", "large")), 0);
      await assertLarge(reader, "copied", 0, []);
      await assertLarge(reader, "renamed", 1, ["in", "exec"]);
      await reader.command("SELECT", "1");
      await assertLarge(reader, "other", 0, ["in", "exec"]);
      if (round === "snapshot") break;
      assert.equal(plain(await reader.command("SAVE")), "+OK");
      await server.kill();
      server = await startServer({ workers: 2, flags });
    }
  } finally {
    await server.kill();
  }
});

/** Lengths for each form in which a value is stored, and copied or referenced by the WAL. */
const LONG_LENGTHS = [1_025, 16_384, 100_000, 458_753, 3_000_000];

Deno.test("long field values survive a kill, from the WAL and from a snapshot", async () => {
  using data = new DataDirectory();
  const flags = data.flags("always"), late = String(Date.now() + 3_600_000);
  let server = await startServer({ workers: 2, flags });
  try {
    using client = await connect(server.port);
    const fields = LONG_LENGTHS.flatMap((length) => [`of ${length}`, pattern(length, 1)]);
    await client.command("HSET", "made", ...fields);
    await client.command("HSET", "grown", "short", "1");
    for (const length of LONG_LENGTHS) {
      assert.equal(
        plain(await client.command("HSET", "grown", `of ${length}`, pattern(length, 2))),
        1,
      );
    }
    // Each replaces a value that is stored in another form.
    for (const [i, length] of LONG_LENGTHS.entries()) {
      const other = LONG_LENGTHS[(i + 2) % LONG_LENGTHS.length];
      await client.command("HSET", "made", `of ${other}`, pattern(length, 3));
    }
    await client.command("HPEXPIREAT", "grown", late, "FIELDS", "1", "of 3000000");
    await client.command("COPY", "grown", "copied");
    await client.command("HDEL", "copied", "of 16384");
    const before = await wholeState(server.port);
    assert.equal(before.length, 16);
    await server.kill();
    server = await startServer({ workers: 1, flags });
    assert.deepEqual(await wholeState(server.port), before, "from the log");
    using writer = await connect(server.port);
    assert.equal(plain(await writer.command("SAVE")), "+OK");
    await server.kill();
    server = await startServer({ workers: 2, flags });
    assert.deepEqual(await wholeState(server.port), before, "from the snapshot");
  } finally {
    await server.kill();
  }
});

/** Bytes that depend on their offset, so that misplaced ones are detected. */
function pattern(length: number, seed: number): Uint8Array {
  const bytes = new Uint8Array(length);
  for (let i = 0; i < length; i++) bytes[i] = i * 31 + (i >> 8) * 7 + seed;
  return bytes;
}

/** Throws unless the hash has exactly the fields from number `from` on, plus `others`. */
async function assertLarge(
  client: RespClient,
  key: string,
  from: number,
  others: readonly string[],
): Promise<void> {
  const flat = plain(await client.command("HGETALL", key)) as string[];
  const found = new Map<string, string>();
  for (let i = 0; i < flat.length; i += 2) found.set(flat[i], flat[i + 1]);
  const expected = [...pairs(from, LARGE_FIELDS), ...others];
  assert.equal(found.size, expected.length / 2, key);
  for (let i = 0; i < expected.length; i += 2) {
    if (found.get(expected[i]) !== expected[i + 1]) assert.fail(`${key}: ${expected[i]}`);
  }
}

/** Returns alternating names and values for the fields `[from, to)`. */
function pairs(from: number, to: number): string[] {
  return Array.from({ length: to - from }, (_, i) => [`field:${from + i}`, `value ${from + i}`])
    .flat();
}
