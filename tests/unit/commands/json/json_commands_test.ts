// suite: test
// JSON documents: what their commands reply, what other commands see of them, and what log and snapshots keep.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../../src/persistence/entry_loader.ts";
import { writeSnapshot } from "../../../../src/persistence/snapshot_writer.ts";
import { entries, record, TYPE_JSON } from "../../../../src/store/store.ts";
import { recover } from "../../../../src/wal/recovery/recovery.ts";
import { ByteDisk } from "../../../support/byte_disk.ts";
import { EnginePath } from "../../../support/engine_path.ts";
import { LoggedPath } from "../../../support/logged_path.ts";
import { SERVER_ID } from "../../../support/log_maker.ts";
import { linesOf } from "../../../support/reply_lines.ts";
import { openStore, type StoreAccess } from "../../../support/store_access.ts";
import { checkInvariants } from "../../../support/store_invariants.ts";

const WRONG_TYPE = "-WRONGTYPE Operation against a key holding the wrong kind of value";
const INNER = "-ERR only whole documents are stored: the path has to be $ or .";

const CASES: readonly (readonly [line: string, reply: string])[] = [
  ['JSON.SET a . {"n":[1,2]}', "OK"],
  ["JSON.GET a", '{"n":[1,2]}'],
  ["JSON.GET a .", '{"n":[1,2]}'],
  ["json.get a $", '[{"n":[1,2]}]'],
  ["JSON.GET none .", "nil"],
  ["TYPE a", "ReJSON-RL"],
  ["OBJECT ENCODING a", "raw"],
  ["JSON.SET a $ 1 NX", "nil"],
  ["JSON.SET b $ 1 XX", "nil"],
  ["JSON.SET b $ 1 nx", "OK"],
  ["JSON.SET b $ 2 xx", "OK"],
  ["JSON.MGET a none b $", '[{"n":[1,2]}] nil [2]'],
  ["JSON.MGET b a .", '2 {"n":[1,2]}'],
  ["JSON.MGET a b $.n", INNER],
  ["JSON.GET a $.n", INNER],
  ["JSON.SET a n 1", INNER],
  ["JSON.DEL a $.n", INNER],
  ["JSON.SET a $ {n:1}", "-ERR the value is no JSON: wrong or cut off at byte 1"],
  ["JSON.SET a $ 1 GT", "-ERR syntax error"],
  ["JSON.GET a INDENT x", "-ERR JSON.GET takes one path and no options"],
  ["EXPIRE a 100", "1"],
  ["JSON.SET a . 3", "OK"],
  ["TTL a", "-1"],
  ["GET a", WRONG_TYPE],
  ["INCR a", WRONG_TYPE],
  ["APPEND a 1", WRONG_TYPE],
  ["MGET a", "nil"],
  ["SET s 1", "OK"],
  ["JSON.SET s . 1", WRONG_TYPE],
  ["JSON.GET s", WRONG_TYPE],
  ["JSON.DEL s", WRONG_TYPE],
  ["JSON.MGET s a .", "nil 3"],
  ["RENAME a c", "OK"],
  ["COPY c d", "1"],
  ["MOVE c 3", "1"],
  ["TYPE d", "ReJSON-RL"],
  ["SET d text", "OK"],
  ["TYPE d", "string"],
  ["MULTI", "OK"],
  ["JSON.SET d . 1", "QUEUED"],
  ["DEL d", "QUEUED"],
  ["JSON.SET d . [4]", "QUEUED"],
  ["JSON.SET d . [", "QUEUED"],
  ["JSON.MGET d .", "QUEUED"],
  ["JSON.MGET d n", "QUEUED"],
  ["EXEC", `${WRONG_TYPE} 1 OK -ERR the value is no JSON: wrong or cut off at byte 1 [4] ${INNER}`],
  ["JSON.DEL b", "1"],
  ["JSON.DEL b", "0"],
  ["JSON.FORGET d $", "1"],
  ["COMMAND GETKEYS JSON.MGET a b $", "a b"],
];

Deno.test("JSON commands take and give whole documents, which other commands leave alone", () => {
  const path = new EnginePath();
  for (const [line, reply] of CASES) {
    assert.equal(linesOf(path.replies(command(...line.split(" ")))).join(" "), reply, line);
  }
});

/** In a record, in parts, and in a block; and one that is compressed. */
const DOCUMENTS: Readonly<Record<string, string>> = {
  short: '{"a":"é"}',
  packed: JSON.stringify(Array(500).fill("much the same")),
  long: JSON.stringify(Array.from({ length: 5_000 }, (_, i) => i * 7919 % 10_007)),
  block: JSON.stringify(Array.from({ length: 100_000 }, (_, i) => i * 7919 % 100_003)),
};

function command(...words: readonly string[]): string {
  const encoder = new TextEncoder();
  const parts = words.map((word) => `$${encoder.encode(word).length}\r\n${word}\r\n`);
  return `*${words.length}\r\n${parts.join("")}`;
}

function checkDocuments(access: StoreAccess, source: string): void {
  for (const [name, text] of Object.entries(DOCUMENTS)) {
    const key = access.key(name), shard = access.shardOf(key);
    assert.equal(
      record.typeOf(shard, entries.findKey(shard, key)),
      TYPE_JSON,
      `${source}: ${name}`,
    );
    assert.equal(new TextDecoder().decode(access.get(name)!), text, `${source}: ${name}`);
  }
  checkInvariants(access.store);
}

Deno.test("JSON documents of every length are those of the log and of snapshots", () => {
  const logged = new LoggedPath(["--compress-min-bytes", "1024"], 2 ** 23), { path } = logged;
  const encoder = new TextEncoder(), decoder = new TextDecoder();
  const replies = (text: string) =>
    decoder.decode(Uint8Array.from(path.longReplies(encoder.encode(text)), (c) => c.charCodeAt(0)));
  for (const [name, text] of Object.entries(DOCUMENTS)) {
    assert.equal(replies(command("JSON.SET", "first", "$", text)), "+OK\r\n");
    replies(command("RENAME", "first", name));
    // By way of its payload, in which a byte is a character here.
    const dumped = path.longReplies(encoder.encode(command("DUMP", name)));
    const payload = dumped.slice(dumped.indexOf("\n") + 1, -2);
    const head = `*5\r\n$7\r\nRESTORE\r\n$${name.length}\r\n${name}\r\n$1\r\n0\r\n`;
    const restore = `${head}$${payload.length}\r\n${payload}\r\n$7\r\nREPLACE\r\n`;
    const restored = path.longReplies(Uint8Array.from(restore, (char) => char.charCodeAt(0)));
    assert.equal(restored, "+OK\r\n", name);
    for (const [path, reply] of [[".", text], ["$", `[${text}]`]]) {
      const bytes = encoder.encode(reply).length;
      assert.ok(replies(command("JSON.GET", name, path)) === `$${bytes}\r\n${reply}\r\n`, name);
    }
  }
  logged.sync();
  const replayed = openStore({ shardCount: 2 });
  assert.ok("ok" in recover(logged.disk, new EntryLoader(replayed.store, 1024, undefined, 1024)));
  checkDocuments(replayed, "log");

  const disk = new ByteDisk(), { store } = path.engine;
  const table = Uint8Array.from({ length: 16 }, (_, i) => i), pause = () => {};
  const made = writeSnapshot({
    disk,
    store,
    serverId: SERVER_ID,
    sequence: 1,
    nowMs: 1,
    table,
    pause,
  });
  disk.rename(made.temporaryName, made.name);
  const loaded = openStore({ shardCount: 2 });
  assert.ok("ok" in recover(disk, new EntryLoader(loaded.store, 1024)));
  checkDocuments(loaded, "snapshot");
});
