// JSON documents: replies, interaction with other commands, and persistence in the WAL and
// snapshots.
import assert from "node:assert/strict";
import { EntryLoader } from "../../../../src/persistence/entry_loader.ts";
import { writeSnapshot } from "../../../../src/persistence/snapshot_writer.ts";
import { entries, record, TYPE_JSON } from "../../../../src/store/store.ts";
import { recover } from "../../../../src/wal/recovery/recovery.ts";
import { ByteDisk } from "../../../support/faults/byte_disk.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { LoggedPath } from "../../../support/engine/logged_path.ts";
import { SERVER_ID } from "../../../support/engine/log_maker.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { linesOf } from "../../../support/clients/reply_lines.ts";
import { openStore, type StoreAccess } from "../../../support/store/store_access.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

const WRONG_TYPE = "-WRONGTYPE Operation against a key holding the wrong kind of value";
const BAD_PATH = "-ERR Invalid JSONPath '$[': unclosed bracketed selection";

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
  ["JSON.MGET a b $.n", "[[1,2]] []"],
  ["JSON.MGET a b n", "[1,2] nil"],
  ["JSON.GET a $[", BAD_PATH],
  ["JSON.SET a $ {n:1}", "-ERR invalid JSON: unexpected character at byte 1"],
  ["JSON.SET a $ 1 GT", "-ERR syntax error"],
  ["JSON.GET a INDENT _ NEWLINE / SPACE ~", '{/_"n":~[/__1,/__2/_]/}'],
  ["EXPIRE a 100", "1"],
  ["JSON.SET a . 3", "OK"],
  ["TTL a", "100"],
  ["JSON.NUMINCRBY a . 0", "3"],
  ["TTL a", "100"],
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
  ["JSON.MGET d $[", "QUEUED"],
  ["EXEC", `${WRONG_TYPE} 1 OK -ERR invalid JSON: unexpected end at byte 1 [4] ${BAD_PATH}`],
  ["JSON.DEL b", "1"],
  ["JSON.DEL b", "0"],
  ["JSON.FORGET d $", "1"],
  ["COMMAND GETKEYS JSON.MGET a b $", "a b"],
];

Deno.test("JSON commands store whole documents, which other commands leave alone", () => {
  const path = new EnginePath();
  for (const [line, reply] of CASES) {
    assert.equal(linesOf(path.replies(command(...line.split(" ")))).join(" "), reply, line);
  }
});

const STORE = '{"a":{"n":1,"f":1.0},"b":{"n":"x"},"l":[1,2,3],"t":true,"9":0,"x-y":"é"}';

/** Each case starts from STORE in the key `k`. The commands are separated by semicolons. */
const PATH_CASES: readonly (readonly [lines: string, replies: string])[] = [
  ["JSON.GET k $..n; JSON.GET k a.f; JSON.GET k $.x-y; JSON.GET k .l[-1]", '[1,"x"] 1.0 ["é"] 3'],
  ["JSON.GET k .t $.l[:2]; JSON.GET k t 9", '{".t":[true],"$.l[:2]":[1,2]} {"t":true,"9":0}'],
  ["JSON.GET k $.none; JSON.GET k .none", "[] -ERR Path '.none' does not exist"],
  ['JSON.GET k $.l[?(@>1&&@!=3)]; JSON.GET k $[?(@.n=~"(?i)^X")]', '[2] [{"n":"x"}]'],
  ["JSON.SET k $.a.z [1]; JSON.SET k $..n 7; JSON.GET k a", 'OK OK {"n":7,"f":1.0,"z":[1]}'],
  ["JSON.SET k $.t 1 NX; JSON.SET k $.u 1 XX; JSON.SET k $.u.v 1", "nil nil nil"],
  [
    'JSON.SET new $ {"a":1,"b":2}; JSON.DEL new $.a; EXISTS new; JSON.DEL new $.b; EXISTS new',
    "OK 1 1 1 0",
  ],
  [
    "JSON.SET new $ [[1],2]; JSON.DEL new $[0][0]; EXISTS new; JSON.DEL new $..*; EXISTS new",
    "OK 1 1 2 0",
  ],
  ["JSON.SET new $ []; JSON.DEL new $[0]; EXISTS new", "OK 0 1"],
  [
    'JSON.SET new $ {"b":{"b":1}}; JSON.MERGE new $..b {"f":3}; JSON.GET new',
    'OK OK {"b":{"b":{"f":3},"f":3}}',
  ],
  [
    "JSON.NUMINCRBY k l[0] 9223372036854775807; JSON.NUMMULTBY k a.f 2e16",
    "9223372036854775808 2e16",
  ],
  ["JSON.GET k FORMAT EXPAND $", "-ERR FORMAT argument is not supported on RESP2"],
  ["JSON.SET k $.l[3] 1", "-ERR array index out of range"],
  ["JSON.SET new $.a 1", "-ERR new objects must be created at the root"],
  ['JSON.SET k $ {"a":1,"b":"\\u00e9\\/","a":2}; JSON.GET k', 'OK {"a":2,"b":"é/"}'],
  ["JSON.SET k $ [0.1,2.00001] FPHA FP16; JSON.GET k", "OK [0.1,2.0]"],
  ['JSON.MERGE k $.a {"n":null,"g":{"h":null}}; JSON.GET k a', 'OK {"f":1.0,"g":{}}'],
  ["JSON.MERGE k $.t null; JSON.OBJKEYS k", "OK a b l 9 x-y"],
  ["JSON.DEL k $.l[1:]; JSON.DEL k $..n; JSON.GET k l b", '2 2 {"l":[1],"b":{}}'],
  ["JSON.CLEAR k $.*; JSON.GET k", '3 {"a":{},"b":{},"l":[],"t":true,"9":0,"x-y":"é"}'],
  ["JSON.NUMINCRBY k $..n 2; JSON.NUMINCRBY k a.f 1; JSON.NUMMULTBY k a.n 0.5", "[3,null] 2.0 1.5"],
  ["JSON.NUMINCRBY k a.n 9007199254740992; JSON.RESP k a.n", "9007199254740993 9007199254740993"],
  [
    "JSON.SET k $ [9007199254740993,9007199254740992]; JSON.GET k $[?@>9007199254740992]",
    "OK [9007199254740993]",
  ],
  ["JSON.NUMINCRBY k a.n 9223372036854775807", "-ERR numeric overflow"],
  ["JSON.NUMPOWBY k $.l[*] 2; JSON.NUMMULTBY k l[1] 1e308", "[1,4,9] -ERR result is not a number"],
  [
    "JSON.NUMINCRBY k t 1",
    "-WRONGTYPE wrong type of path value - expected number but found boolean",
  ],
  [
    "JSON.TOGGLE k l",
    "-WRONGTYPE wrong type of path value - expected boolean but found array, not a bool",
  ],
  ["JSON.ARRINDEX new . 1; JSON.ARRLEN new .", "-ERR Path '.' does not exist nil"],
  ["JSON.SET k $ [[1,2],[],3] FPHA FP32; JSON.GET k", "OK [[1.0,2.0],[],3]"],
  ["JSON.TOGGLE k t; JSON.TOGGLE k $.t", "false 1"],
  ['JSON.STRAPPEND k $..n "y"; JSON.STRLEN k x-y; JSON.GET k b.n', 'nil 2 2 "xy"'],
  ["JSON.ARRAPPEND k l 4 5; JSON.ARRINSERT k l -1 {}; JSON.GET k l", "5 6 [1,2,3,4,{},5]"],
  ["JSON.ARRINSERT k l 4 0", "-ERR index out of bounds"],
  ["JSON.ARRPOP k l; JSON.ARRPOP k $.l -9; JSON.ARRLEN k l", "3 1 1"],
  ["JSON.ARRTRIM k l 1 -2; JSON.GET k l; JSON.ARRTRIM k l 5 9", "1 [2] 0"],
  ["JSON.ARRINDEX k l 2; JSON.ARRINDEX k l 2.0; JSON.ARRINDEX k l 2 2", "1 -1 -1"],
  ["JSON.TYPE k $.a.*; JSON.OBJLEN k $.*", "integer number 2 1 nil nil nil nil"],
  ["JSON.RESP k b; JSON.DEBUG MEMORY k l", "{ n x 7"],
  [
    'JSON.MSET k $.t 1 new $ {} new $.a 2; JSON.MGET k new $["t","a"].n; JSON.GET new',
    'OK [1] [] {"a":2}',
  ],
  [
    "JSON.MSET k $.t 1 new $.a 2; JSON.GET k t",
    "-ERR new objects must be created at the root true",
  ],
  [
    `JSON.SET k $.a.n ${"[".repeat(127)}${"]".repeat(127)}`,
    "-ERR recursion limit exceeded: the document would be nested more than 128 levels deep",
  ],
  [
    `JSON.SET k $ ${"[0,".repeat(100)}0${"]".repeat(100)}; JSON.GET k $${"[?@..*".repeat(8)}${
      "]".repeat(8)
    }`,
    "OK -ERR the path takes more than 10000000 steps to evaluate",
  ],
  [`JSON.SET k $ ["${"a".repeat(50)}!"]; JSON.GET k $[?@=~"(a+)+$"]`, "OK []"],
  ["JSON.GET k $.constructor; JSON.GET k $.l.length; JSON.SET k $.__proto__ 1", "[] [] OK"],
];

Deno.test("JSON commands read and change the values at a path", () => {
  const path = new EnginePath(), encoder = new TextEncoder(), decoder = new TextDecoder();
  const run = (line: string) => {
    const reply = path.longReplies(encoder.encode(command(...line.split(" "))));
    return linesOf(decoder.decode(Uint8Array.from(reply, (char) => char.charCodeAt(0))));
  };
  for (const [lines, replies] of PATH_CASES) {
    run("DEL new");
    run(`JSON.SET k $ ${STORE}`);
    assert.equal(lines.split("; ").flatMap(run).join(" "), replies, lines);
  }
});

Deno.test("FORMAT returns JSON values as RESP3 types", async () => {
  const client = new EngineClient(new EnginePath().engine);
  await client.pipeline([["HELLO", "3"], ["JSON.SET", "k", "$", '[{"a":[true,null]},1.5,"s"]']]);
  const replies = {
    "JSON.GET k FORMAT EXPAND $[0] $.x": "*2 *1 %1 $1 a *2 #t _ *0",
    "JSON.GET k FORMAT EXPAND1 $[0,1]": '*1 *2 $17 {"a":[true,null]} ,1.5',
    "JSON.GET k FORMAT STRING $[1]": "$5 [1.5]",
    "JSON.GET k FORMAT JSON $": "-ERR wrong reply format: expected STRING, EXPAND1 or EXPAND",
    "JSON.ARRPOP k FORMAT STRINGS $": '*1 $3 "s"',
    "JSON.ARRPOP k FORMAT EXPAND $ 0": "*1 %1 $1 a *2 #t _",
    "JSON.ARRPOP k FORMAT EXPAND .": "-ERR Legacy paths are supported only with FORMAT STRINGS",
  };
  for (const [line, expected] of Object.entries(replies)) {
    const reply = new TextDecoder().decode(await client.send(command(...line.split(" "))));
    assert.equal(reply.trim().replaceAll("\r\n", " "), expected, line);
  }
});

/** One document in a record, one in parts, one in a block, and one compressed. */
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

Deno.test("JSON documents of every length survive the WAL and snapshots", () => {
  const logged = new LoggedPath(["--compress-min-bytes", "1024"], 2 ** 23), { path } = logged;
  const encoder = new TextEncoder(), decoder = new TextDecoder();
  const replies = (text: string) =>
    decoder.decode(Uint8Array.from(path.longReplies(encoder.encode(text)), (c) => c.charCodeAt(0)));
  for (const [name, text] of Object.entries(DOCUMENTS)) {
    assert.equal(replies(command("JSON.SET", "first", "$", text)), "+OK\r\n");
    // In-place edits, alone and in a transaction, that cancel each other out.
    const [add, remove] = text[0] === "["
      ? [command("JSON.ARRAPPEND", "first", "$", "1"), command("JSON.ARRPOP", "first")]
      : [command("JSON.SET", "first", "$.b", "1"), command("JSON.DEL", "first", "$.b")];
    assert.doesNotMatch(replies(add + command("MULTI") + remove + add + command("EXEC")), /^-/m);
    assert.ok(replies(command("JSON.GET", "first")).length > text.length + 8, name);
    replies(remove + command("RENAME", "first", name));
    // Copy it with DUMP and RESTORE. The payload has one character per byte here.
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
    table,
    pause,
  });
  disk.rename(made.temporaryName, made.name);
  const loaded = openStore({ shardCount: 2 });
  assert.ok("ok" in recover(disk, new EntryLoader(loaded.store, 1024)));
  checkDocuments(loaded, "snapshot");
});
