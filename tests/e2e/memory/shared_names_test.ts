// suite: long
// Hashes that share their names in a real server: restarts at full memory, the flag, and racing clients.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import {
  expireFields,
  featureName,
  featureNames,
  featurePairs,
  rowKey,
  type RowWriter,
  thinnedRow,
  wholeRow,
  writeRows,
} from "../../support/data/feature_rows.ts";
import { HISTORIES, setFields } from "../../support/data/row_histories.ts";
import { copyFixture } from "../../support/data/fixture_files.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";

const LIMIT_BYTES = 16 * 2 ** 20;
const TABLES: Record<string, [policy: string, write: RowWriter]> = {
  "thousands of schemas": ["allkeys-lru", (n) => wholeRow(n, Math.floor(n / 20))],
  "rows that have lost different fields": ["allkeys-lru", (n) => thinnedRow(n, n >> 10)],
  "a few rows of each table lack the same field": [
    "allkeys-lru",
    (n) => [...wholeRow(n, n >> 8), ["HDEL", rowKey(n), featureName(n >> 8, n % 30)]],
  ],
  "random order": ["allkeys-lru", HISTORIES["random order"]],
  "jobs with their own TTLs": ["allkeys-lru", HISTORIES["three jobs with their own TTLs"]],
  "a mixture, without eviction": ["noeviction", (n) => n % 2 ? thinnedRow(n) : wholeRow(n, n >> 6)],
};

for (const [name, [policy, write]] of Object.entries(TABLES)) {
  Deno.test(`a full server fits again from its WAL and its snapshot: ${name}`, async () => {
    using data = new DataDirectory();
    const flags = [
      ...data.flags("interval"),
      "--maxmemory",
      `${LIMIT_BYTES}`,
      "--maxmemory-policy",
      policy,
    ];
    let keyCount = 0;
    for (const workers of [1, 4, 3, 1]) {
      await using server = await startServer({ workers, flags });
      using client = await connect(server.port, { timeoutMs: 60_000 });
      if (keyCount === 0) {
        await client.command("CONFIG", "SET", "auto-aof-rewrite-percentage", "0");
        const refused = await writeRows(client, 80_000, write);
        assert.ok(refused + await infoNumber(client, "evicted_keys") > 0);
        // This ends eviction in the background, so that the count is final.
        await client.command("CONFIG", "SET", "maxmemory-policy", "noeviction");
        keyCount = await client.command("DBSIZE") as number;
        // With their names, 17,000 rows fit.
        assert.ok(keyCount > 30_000, `${keyCount} rows`);
      } else {
        assert.equal(await client.command("DBSIZE"), keyCount);
        assert.ok(await infoNumber(client, "used_memory") < LIMIT_BYTES * 1.04);
        await client.command("SAVE");
      }
      await server.stop();
    }
  });
}

// 0.9.0 wrote these histories with a `maxmemory` of 8 MiB until it evicted, and kept 36,280 rows.
for (const history of ["jobs", "deletions"]) {
  Deno.test(`a full snapshot of 0.9.0 fits: ${history}`, async () => {
    using data = new DataDirectory();
    copyFixture(`full-0.9.0-${history}`, data.path);
    const limitBytes = 8 * 2 ** 20;
    const keyCount = 36_280;
    const flags = [...data.flags("interval"), ...EVICT_ANY_KEY, "--maxmemory", `${limitBytes}`];
    await using server = await startServer({ workers: 1, flags });
    using client = await connect(server.port, { timeoutMs: 60_000 });
    await writeRows(client, 50, (n) => [...wholeRow(-1 - n), ["DEL", rowKey(-1 - n)]]);
    assert.ok(await infoNumber(client, "used_memory") < limitBytes * 1.005);
    assert.ok(await client.command("DBSIZE") as number > keyCount * 0.99);
  });
}

Deno.test("--hash-share-names no keeps the names in each hash", async () => {
  await using server = await startServer({ workers: 1, flags: ["--hash-share-names", "no"] });
  using client = await connect(server.port);
  await writeRows(client, 100);
  assert.equal(await infoNumber(client, "packed_hashes"), 0);
});

Deno.test("readers see whole rows while other workers free and reuse their schemas", async () => {
  await using server = await startServer({ workers: 4 });
  using stack = new DisposableStack();
  const open = async () => stack.use(await connect(server.port, { timeoutMs: 60_000 }));
  const [first, second, ...readers] = await Promise.all(Array.from({ length: 5 }, open));
  const replace = (
    n: number,
  ): string[][] => [["DEL", rowKey(n % 4)], ...wholeRow(n % 4, (n >> 2) % 50)];
  let isWriting = true;
  let seen = 0;
  const reading = readers.map(async (client) => {
    while (isWriting) {
      const replies = await client.pipeline(
        Array.from({ length: 40 }, (_, n) => ["HGETALL", rowKey(n % 4)]),
      );
      (replies.map(plain) as string[][]).forEach((row, n) => {
        if (row.length === 0) return;
        assert.deepEqual(row, featurePairs(n % 4, Number(row[0].split("_")[1])));
        seen++;
      });
    }
  });
  const writing = Promise.all(
    [first, second].map((client, i) => writeRows(client, 15_000, (n) => replace(2 * n + i))),
  )
    .finally(() => {
      isWriting = false;
    });
  await Promise.all([writing, ...reading]);
  assert.ok(seen > 0);
  assert.equal(await infoNumber(first, "packed_hashes"), 4);
  await first.command("FLUSHALL");
  assert.equal(await infoNumber(first, "hash_schemas"), 0);
});

Deno.test("readers see each row whole while other workers change its order and its TTLs", async () => {
  await using server = await startServer({ workers: 4 });
  using stack = new DisposableStack();
  const open = async () => stack.use(await connect(server.port, { timeoutMs: 60_000 }));
  const [writer, ...readers] = await Promise.all(Array.from({ length: 4 }, open));
  const names = featureNames();
  await writeRows(writer, 100, (n) => [setFields(n, names)]);
  const rotate: RowWriter = (n) => {
    const name = names[n % names.length];
    const write = [
      ["HDEL", rowKey(99), name],
      setFields(99, [name]),
      expireFields(99, [name], 1000 + n % 7),
    ];
    return [["MULTI"], ...write, ["EXEC"]];
  };
  let isWriting = true;
  const starts = new Set<number>();
  const reading = readers.map(async (client) => {
    while (isWriting) {
      for (const reply of await client.pipeline(Array(40).fill(["HGETALL", rowKey(99)]))) {
        const row = plain(reply) as string[];
        const start = names.indexOf(row[0]);
        assert.deepEqual(
          row,
          setFields(99, [...names.slice(start), ...names.slice(0, start)]).slice(2),
        );
        starts.add(start);
      }
    }
  });
  const packedCount = await infoNumber(writer, "packed_hashes");
  const writing = writeRows(writer, 20_000, rotate).finally(() => {
    isWriting = false;
  });
  await Promise.all([writing, ...reading]);
  assert.ok(starts.size > 1);
  assert.equal(await infoNumber(writer, "packed_hashes"), packedCount);
});
