// suite: long
// A table that is dumped and restored keeps its values and its size, also after a restart.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { RDB_VERSION, withFooter } from "../../../src/rdb/payload.ts";
import { beginHash } from "../../../src/rdb/hash.ts";
import { RdbWriter } from "../../../src/rdb/writer.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import {
  type Column,
  floatAt,
  hmatrix,
  hsetrows,
  numbered,
} from "../../support/data/row_commands.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import type { EnginePath } from "../../support/engine/engine_path.ts";
import { LoggedPath } from "../../support/engine/logged_path.ts";
import { NO_EVICTION, startTable } from "../../support/engine/row_table.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";
import { FLAGS, restart, RING_BYTES } from "./restarts.ts";

const KEYS = numbered("row:", 1500);
const latin1 = (bytes: unknown): string => Buffer.from(bytes as Uint8Array).toString("latin1");

function floats(count: number, type: "FP32" | "FP64"): Column[] {
  return numbered(`${type}_`, count).map((name, column) => {
    return [name, type, KEYS.map((_, row) => floatAt(row, column) / 3)];
  });
}

function usedBytes({ engine: { store } }: EnginePath): number {
  return checkInvariants(store).liveSlotBytes + store.totals().schemaBytes;
}

function payloadOf(...texts: string[]): string {
  const writer = new RdbWriter();
  beginHash(writer, texts.length / 2, 0);
  for (const text of texts) writer.verbatim(Buffer.from(text));
  return latin1(withFooter(writer, RDB_VERSION));
}

const TABLES: Readonly<Record<string, readonly Column[]>> = {
  "float32": floats(50, "FP32"),
  "float64": floats(50, "FP64"),
  "one column": floats(1, "FP64"),
  "mixed columns with nulls": [
    ["count", "INT64", KEYS.map((_, row) => BigInt(row) ** 5n)],
    ["text", "BYTES", KEYS.map((_, row) => row % 3 === 0 ? null : "t".repeat(row % 300))],
    ...floats(20, "FP32"),
    ["special", "FP64", KEYS.map((_, row) => [NaN, -0, -Infinity, 1e300, 0.1][row % 5])],
  ],
};

for (const [name, columns] of Object.entries(TABLES)) {
  Deno.test(`RESTORE keeps the values and the size of a table: ${name}`, async () => {
    const source = startTable();
    const logged = new LoggedPath(FLAGS, RING_BYTES);
    const client = new EngineClient(logged.path.engine, () => logged.write());
    await source.client.command(...hsetrows(KEYS, columns));
    for (const key of KEYS) {
      const payload = latin1(await source.client.command("DUMP", key));
      assert.equal(plain(await client.command("RESTORE", key, "0", payload)), "+OK");
    }
    const names = columns.map(([name]) => name).filter((name) => name !== "text");
    const reads = [
      ...KEYS.map((key) => ["HGETALL", key]),
      ...["FP32 TEXT", "FP64 TEXT"].map((format) => hmatrix(KEYS.slice(-200), names, format)),
    ];
    for (const path of [logged.path, restart(logged)]) {
      const replies = await new EngineClient(path.engine).pipeline(reads);
      assert.deepEqual(replies, await source.client.pipeline(reads));
      const ratio = usedBytes(path) / usedBytes(source.path);
      assert.ok(ratio < 1.05, `${ratio} times the memory`);
    }
  });
}

Deno.test("a restored row keeps its fields' TTLs, and takes writes", async () => {
  const { ask, client, path, store } = startTable();
  await client.command(
    ...hsetrows(
      ["row"],
      [
        ["a", "FP32", [1.125]],
        ["b", "FP64", [1234567891]],
        ["c", "FP32", [
          0.125,
        ]],
      ],
    ),
  );
  await ask("HPEXPIRE", "row", "1000", "FIELDS", "1", "a");
  await ask("HPEXPIRE", "row", "3000", "FIELDS", "1", "c");
  const payload = latin1(await client.command("DUMP", "row"));
  path.clock.advance(2000);
  await ask("RESTORE", "copy", "0", payload);
  assert.deepEqual(await ask("HPTTL", "copy", "FIELDS", "3", "a", "b", "c"), [-2, -1, 1000]);
  assert.equal(await ask("HINCRBY", "copy", "b", "1"), 1234567892);
  path.clock.advance(2000);
  assert.deepEqual(await ask("HGETALL", "copy"), ["b", "1234567892"]);
  checkInvariants(store);
});

Deno.test("RESTORE keeps a hash that no row can hold, and rejects a repeated name", async () => {
  const { ask, store } = startTable();
  const hashes = [
    ["f", "0.125", "n".repeat(60_000), "1"],
    ["f", "0.125", "long", "v".repeat(60_000)],
    numbered("f", 40).flatMap((name) => [name, "v".repeat(4000)]),
    numbered("f", 513).flatMap((name) => [name, "0.125"]),
  ];
  for (const key of KEYS.slice(0, 40)) {
    for (const texts of hashes) {
      assert.equal(await ask("RESTORE", key, "0", payloadOf(...texts), "REPLACE"), "+OK");
      assert.deepEqual((await ask("HGETALL", key) as string[]).sort(), texts.toSorted());
    }
    const repeated = payloadOf("a", "0.125", "b", "1", "a", "0.375");
    assert.match(`${await ask("RESTORE", key, "0", repeated, "REPLACE")}`, /Bad data format/);
  }
  checkInvariants(store);
});

Deno.test("RESTORE of a row reports that memory is full", async () => {
  const { ask, store } = startTable(NO_EVICTION);
  const payload = payloadOf(...numbered("f", 500).flatMap((name) => [name, "0.1234567890123"]));
  let count = 0;
  while (await ask("RESTORE", `${count}`, "0", payload) === "+OK") count++;
  assert.match(`${await ask("RESTORE", `${count}`, "0", payload)}`, /^-OOM/);
  assert.equal(checkInvariants(store).entries, count);
});
