// suite: long
// `snapshot_max_bytes` bounds the snapshot of each type, in the shapes that memory holds most densely.
import assert from "node:assert/strict";
import { plain } from "../../support/clients/reply_parser.ts";
import { numbered } from "../../support/data/row_commands.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { snapshotBytesOf } from "../../support/engine/engine_snapshots.ts";

type Shape = (key: string, n: number) => string[][];

const FILL_BYTES = 3_000_000;
const integers = (from: bigint, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${from + BigInt(i)}`);
const letters = (count: number, bytes: number): string[] =>
  numbered("", count).map((each) => each.padEnd(bytes, "x"));
const fields = (n: number): string[] => letters(100, 8).map((name) => `${n}${name}`.slice(0, 8));
const pairs = (names: string[], value: string): string[] => names.flatMap((name) => [name, value]);

const SHAPES: Record<string, Shape> = {
  "strings": (key) => [["SET", key, "12345678", "EX", "900"]],
  "counters": (key) => [["INCRBY", key, "-1000000000000000000"]],
  "sparse bitmaps": (key) => [["SETBIT", key, "80000", "1"]],
  "sets of 32-bit IDs": (key) => [["SADD", key, ...integers(-2_000_000_000n, 500)]],
  "sets of 64-bit IDs": (key) => [["SADD", key, ...integers(-(2n ** 62n), 500)]],
  "large sets of IDs": (key) => [["SADD", key, ...integers(-(2n ** 62n), 20_000)]],
  "renamed sets of IDs": (key) => [
    ["SADD", "set", ...integers(-(2n ** 62n), 500)],
    ["COPY", "set", "copy"],
    ["RENAME", "copy", key],
  ],
  "sets of words": (key) => [["SADD", key, ...letters(100, 4)]],
  "hashes": (key, n) => [["HSET", key, ...pairs(fields(n), "1234")]],
  "hashes with TTLs": (key, n) => [
    ["HSET", key, ...pairs(fields(n), "")],
    ...fields(n).map((name, i) => ["HEXPIRE", key, `${900 + i}`, "FIELDS", "1", name]),
  ],
  "rows with TTLs": (key) => [
    ["HSET", key, ...pairs(fields(0), "")],
    ...fields(0).map((name, i) => ["HEXPIRE", key, `${900 + i}`, "FIELDS", "1", name]),
  ],
  "lists of empty items": (key) => [["RPUSH", key, ...Array(5000).fill("")]],
  "lists of IDs": (key) => [["RPUSH", key, ...integers(-(2n ** 62n), 5000)]],
  "sorted sets": (key) => [["ZADD", key, ...letters(100, 4).flatMap((each) => ["1", each])]],
  "copied sorted sets": (key) => [
    ["ZADD", "set", ...letters(100, 4).flatMap((each) => ["1", each])],
    ["COPY", "set", key],
  ],
  "streams": (key) => Array(300).fill(["XADD", key, "*", ...pairs(letters(8, 60), "1")]),
  "streams of empty values": (key) => Array(300).fill(["XADD", key, "*", "", ""]),
  "streams with pending entries": (key) => [
    ...Array(300).fill(["XADD", key, "*", "f", "1"]),
    ["XGROUP", "CREATE", key, "g".repeat(100), "0"],
    ["XREADGROUP", "GROUP", "g".repeat(100), "c".repeat(100), "STREAMS", key, ">"],
  ],
  "JSON": (key) => [["JSON.SET", key, "$", JSON.stringify(Array(500).fill({ "\x01": 1e20 }))]],
};

const path = new EnginePath(null, ["--maxmemory", "256mb"]);
const client = new EngineClient(path.engine);

for (const [name, shape] of Object.entries(SHAPES)) {
  Deno.test(`snapshot_max_bytes bounds a snapshot of ${name}`, async () => {
    const { store } = path.engine;
    for (const keyBytes of [8, 1000]) {
      await client.command("FLUSHALL", "SYNC");
      const emptyBytes = store.uncompressedBytes();
      for (let n = 0; store.uncompressedBytes() < emptyBytes + FILL_BYTES; n++) {
        const replies = await client.pipeline(shape(`${n}`.padEnd(keyBytes, "k"), n));
        assert.doesNotMatch(`${plain(replies[0])}`, /ERR/);
      }
      const ratio = snapshotBytesOf(path) / store.snapshotBytesMax();
      assert.ok(ratio <= 1, `${ratio} times the bound, with keys of ${keyBytes} bytes`);
    }
  });
}
