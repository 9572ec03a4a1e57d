// Effects that no running server logs: malformed ones, those of a repaired WAL or of a server with
// higher limits, and those that do not fit.
import assert from "node:assert/strict";
import { encode } from "@msgpack/msgpack";
import { KEY_BYTES_BOUND } from "../../../src/config/flags.ts";
import { EntryLoader } from "../../../src/persistence/entry_loader.ts";
import * as K from "../../../src/wal/effect_kinds.ts";
import { writeSnapshot } from "../../../src/persistence/snapshot_writer.ts";
import { DirectoryWriter } from "../../../src/wal/files/directory_writer.ts";
import { recover } from "../../../src/wal/recovery/recovery.ts";
import { SERVER_ID } from "../../support/engine/log_maker.ts";
import { ByteDisk } from "../../support/faults/byte_disk.ts";
import { openStore, type StoreAccess } from "../../support/store/store_access.ts";
import { stateOf } from "../../support/store/store_state.ts";

type Item = number | bigint | string | Item[];

interface Loaded {
  readonly access: StoreAccess;
  readonly error: string;
  readonly warnings: string[];
}

/** The smallest offset that MessagePack encodes as the uint32 of a range. */
const OFFSET = 65_536;
const TIME = 4_000_000_000_000n;

function withBytes(item: Item): unknown {
  if (Array.isArray(item)) return item.map(withBytes);
  return typeof item === "string" ? new TextEncoder().encode(item) : item;
}

function put(key: string, value = "v", type: number = K.VALUE_STRING): Item {
  return [K.PUT, 0, key, type, 0, value];
}

/** Loads a WAL with one record for each effect. */
function load(
  effects: readonly Item[],
  access: StoreAccess = openStore({ shardCount: 1 }),
  mergeBytesMax: number = 0,
): Loaded {
  const disk = new ByteDisk();
  const writer = new DirectoryWriter({ disk, serverId: SERVER_ID });
  writer.beginLog(1);
  for (const effect of effects) writer.record(encode(withBytes(effect), { useBigInt64: true }));
  writer.finish();
  const loader = new EntryLoader(access.store, 1024, undefined, 0, mergeBytesMax);
  const warnings: string[] = [];
  loader.longNames.onWarning = (text) => warnings.push(text);
  const result = recover(disk, loader);
  return { access, warnings, error: "error" in result ? result.error : "" };
}

function stateAfter(...effects: Item[]): string {
  const { access, error } = load(effects);
  assert.equal(error, "");
  return stateOf(access, null);
}

Deno.test("an effect with a part of the wrong type or range stops the load", () => {
  const access = openStore({ shardCount: 1 });
  const malformed: Item[] = [
    [K.REMOVE, 16, "k"],
    [K.REMOVE, 0, 1],
    [K.REMOVE, 0, "k", 0],
    [K.RENAME, 0, "k", 16, "to"],
    [K.EXPIRE, 0, "k", 1],
    [K.PUT, 0, "k", K.VALUE_STRING, 0, 1],
    put("k", "x", K.VALUE_HASH),
    [K.PUT_SOFT, 0, "k", K.VALUE_STRING, TIME, 1, "v"],
    [K.DEADLINES, 0, "k", TIME, 1, TIME],
    [K.DEADLINES, 0, "k", TIME, TIME, 1],
    [K.RANGE, 0, "k", 1, "v"],
    [K.DATABASES, "short"],
    [K.SET_FIELDS, 0, "k", []],
    [K.SET_FIELDS, 0, "k", [1, 0, "v"]],
    [K.SET_FIELDS, 0, "k", ["f", 1, "v"]],
    [K.SET_FIELDS, 0, "k", ["f", 0, 1]],
    [K.SET_SCORES, 0, "k", ["m", TIME]],
    [K.SET_ELEMENTS, 0, "k", [TIME, "e"]],
    [K.SET_ELEMENTS, 0, "k", [1, "e"]],
    [K.REMOVE_ELEMENTS, 0, "k", [0.5, 1]],
    ...["stream", "idmp", "idmp 1", "group 1", "pending 1 1-1", "x"].map((
      row,
    ): Item => [K.MERGE_ROWS, 0, row, 0, [row, "?"]]),
    [K.MERGE_ROWS, 0, "long", 0, ["idmp 1", `1-1 1 p${"m".repeat(70_000)}`]],
  ];
  for (const effect of malformed) {
    assert.match(load([effect], access).error, /is malformed/, `${effect}`);
  }
});

Deno.test("an effect with an impossible value stops the load", () => {
  const cases: [Item, RegExp][] = [
    [1, /no array/],
    [put("k", "v", 77), /unknown type 77/],
    [put("k", "v", K.VALUE_ON_DISK), /invalid reference/],
    [[K.RANGE, 0, "k", 2 ** 30, "v"], /a value of 1073741825 bytes/],
    [[K.RENAME, 0, "k", 0, "k".repeat(40_000)], /a key of 40000 bytes/],
    [[K.SEARCH_INDEX, 0, "index", "{"], /is not JSON/],
  ];
  for (const [effect, expected] of cases) assert.match(load([effect]).error, expected);
});

Deno.test("a value that does not fit stops the load, instead of being dropped", () => {
  const long = "v".repeat(300_000);
  const effects: Item[] = [
    put("k", long),
    put("k", long + long),
    [K.RANGE, 0, "small", 4 * OFFSET, "v"],
    [K.MERGE_FIELDS, 0, "k", 0, ["f", 0, long]],
    [K.MERGE_MEMBERS, 0, "k", 0, [long]],
    [K.MERGE_SCORES, 0, "k", 0, [long, 0.5]],
    [K.MERGE_ELEMENTS, 0, "k", 0, [0.5, long]],
    [K.MERGE_ROWS, 0, "k", 0, ["1-1", long]],
  ];
  for (const [i, effect] of effects.entries()) {
    for (const freeBytes of [0, 200_000]) {
      const { access } = load([put("small")]);
      access.store.account.limitBytes = access.store.account.usedBytes + freeBytes;
      assert.match(
        load([effect, [K.REMOVE, 0, "other"]], access).error,
        /no memory/,
        `effect ${i}`,
      );
    }
  }
});

Deno.test("a partial effect on a missing key or on another type changes nothing", () => {
  const set: Item = [K.MERGE_MEMBERS, 0, "set", 0, ["m"]];
  const partial = ["set", "missing"].flatMap((key): Item[] => [
    [K.RANGE, 0, key, OFFSET, "v"],
    [K.SET_FIELDS, 0, key, ["f", 0, "v"]],
    [K.PATCH, 0, key, "patch"],
    [K.REMOVE_FIELDS, 0, key, ["other"]],
  ]);
  assert.equal(stateAfter(set, ...partial, [K.EXPIRE, 0, "missing", TIME]), stateAfter(set));
  assert.equal(stateAfter(set, [K.REMOVE_FIELDS, 0, "set", ["m"]]), stateAfter());
});

Deno.test("a rename whose source is lost still removes the value that it replaced", () => {
  assert.equal(stateAfter(put("to"), [K.RENAME, 0, "from", 0, "to"]), stateAfter());
});

Deno.test("keys above --max-key-bytes are loaded, with one warning each", () => {
  const [first, second] = ["a", "b"].map((letter) => letter.repeat(2000));
  const { access, warnings } = load([put(first), put(first), [K.RENAME, 0, first, 0, second]]);
  assert.equal(stateOf(access, null), stateAfter(put(second)));
  assert.deepEqual(warnings.map((text) => /^key "(.).*exceeds --max-key-bytes/.exec(text)?.[1]), [
    "a",
    "b",
  ]);
});

Deno.test("a key that the store cannot hold gets a short name, which later effects reach", () => {
  const key = "{1}".padEnd(KEY_BYTES_BOUND + 1, "k");
  const { access, warnings } = load([put(key), [K.EXPIRE, 0, key, TIME]]);
  const [, short] = /renamed to "(.*\{1\})"/.exec(warnings[0])!;
  assert.equal(stateOf(access, null), stateAfter(put(short), [K.EXPIRE, 0, short, TIME]));
});

Deno.test("a library or an index definition that does not fit stops the load", () => {
  const access = openStore({ shardCount: 1 });
  access.store.functions.put = () => false;
  access.store.searches.put = () => false;
  assert.match(load([[K.LIBRARY, "l", "code"]], access).error, /no memory for the library l/);
  assert.match(
    load([[K.SEARCH_INDEX, 0, "i", "{}"]], access).error,
    /no memory for the search index i/,
  );
});

Deno.test("the parts of a stream load in any order, and more than once", () => {
  const merge = (...rows: string[]): Item => [K.MERGE_ROWS, 0, "k", 0, rows];
  const older = merge("stream", "1-1 0-0 1 1", "1-1", "entry");
  const newer = merge("stream", "2-2 0-0 2 1", "2-2", "entry");
  assert.equal(stateAfter(newer, older, older), stateAfter(older, newer));
});

Deno.test("a large sorted set is in order, whatever the order of its logged members", () => {
  const members = Array.from({ length: 1100 }, (_, i): Item[] => [`${10_000 + i}`, 0.5]);
  const merge = (all: Item[][]): Item => [K.MERGE_SCORES, 0, "k", 0, all.flat()];
  const expected = stateAfter(merge(members));
  for (const logged of [members.toReversed(), [["10007", -0.5], ...members]]) {
    assert.ok(stateOf(load([merge(logged)], undefined, 2 ** 20).access, null) === expected);
  }
});

Deno.test("a bulk load keeps the parts of two keys apart whose names have one length", () => {
  const effects = ["a", "b"].map((key): Item => [K.MERGE_MEMBERS, 0, key, 0, [key]]);
  assert.equal(stateOf(load(effects, undefined, 2 ** 20).access, null), stateAfter(...effects));
});

Deno.test("a replica's snapshot can be loaded although it met collections that were just emptied", () => {
  const { access, error } = load([
    [K.MERGE_MEMBERS, 0, "set", 0, ["m"]],
    [K.REMOVE_FIELDS, 0, "set", ["m"]],
    [K.MERGE_SCORES, 0, "zset", 0, ["m", 0.5]],
    [K.REMOVE_FIELDS, 0, "zset", ["m"]],
    [K.MERGE_ELEMENTS, 0, "list", 0, [0.5, "e"]],
    [K.REMOVE_ELEMENTS, 0, "list", [0.5, 0.5]],
    [K.MERGE_FIELDS, 0, "hash", 0, ["f", 0, "v"]],
    [K.REMOVE_FIELDS, 0, "hash", ["f"]],
    put("kept"),
  ]);
  assert.equal(error, "");
  const disk = new ByteDisk();
  const { temporaryName, name, entries } = writeSnapshot({
    disk,
    store: access.store,
    serverId: SERVER_ID,
    sequence: 1,
    table: Uint8Array.from({ length: 16 }, (_, i) => i),
    pause(): void {},
  });
  disk.rename(temporaryName, name);
  const after = openStore({ shardCount: 1 });
  assert.ok("ok" in recover(disk, new EntryLoader(after.store, 1024)));
  assert.deepEqual([entries, stateOf(after, null)], [1, stateAfter(put("kept"))]);
});
