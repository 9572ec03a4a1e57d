// Import and export in process: keys of every type, through files and between engines, with broken
// connections and corrupt files.
import assert from "node:assert/strict";
import type { ClientSocket } from "../../../../src/cli/client/socket.ts";
import { FileSource } from "../../../../src/cli/transfer/file_source.ts";
import { ImportTally, ImportTarget } from "../../../../src/cli/transfer/import_target.ts";
import type { ImportSource } from "../../../../src/cli/transfer/import_source.ts";
import { type LiveOptions, LiveSource } from "../../../../src/cli/transfer/live_source.ts";
import type { RetryingEndpoint } from "../../../../src/cli/transfer/retrying_connection.ts";
import { parseAddress, ServerSource } from "../../../../src/cli/transfer/server_source.ts";
import { RdbFileWriter } from "../../../../src/rdb/file_writer.ts";
import { writeFooter } from "../../../../src/rdb/footer.ts";
import { stringPayload } from "../../../../src/rdb/payload.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { EngineSocket } from "../../../support/engine/engine_socket.ts";
import { linesOf } from "../../../support/clients/reply_lines.ts";

const LONG = "long".repeat(5000);
const KEYS: readonly string[] = [
  ...Array.from({ length: 1500 }, (_, i) => `SET key:${i} ${i % 3 === 0 ? i : `value-${i}`}`),
  "SET empty ''",
  `SET ${"k".repeat(100)} 70000`,
  `SET ${"k".repeat(17_000)} ${LONG}`,
  "SET soon 1 EX 5000",
  "SET 7 number",
  "HSET hash a 1 b 2",
  "SADD numbers 1 2 3",
  "SADD words x y 1",
  `RPUSH list a 1 ${LONG}`,
  "ZADD scores 1.5 a 2 b",
  "XADD stream 1-1 field value",
];

async function filled(): Promise<EnginePath> {
  const path = new EnginePath();
  await path.allReplies(encode(`${KEYS.join("\r\n")}\r\n`));
  await path.allReplies(encode("SELECT 3\r\nSET other database\r\nSELECT 0\r\n"));
  return path;
}

/** Database, key, value and whether it expires, of every entry. */
async function contents(path: EnginePath): Promise<string[]> {
  const lines: string[] = [];
  for (const database of [0, 3]) {
    await path.allReplies(encode(`SELECT ${database}\r\n`));
    const [, ...keys] = (await path.allReplies(encode("*2\r\n$4\r\nKEYS\r\n$1\r\n*\r\n"))).split(
      "\r\n",
    );
    for (const key of keys.filter((_, i) => i % 2 === 1)) {
      const value = await path.allReplies(encode(`DUMP ${key}\r\nPERSIST ${key}\r\n`));
      lines.push(`${database} ${key} ${value}`);
    }
  }
  return lines.sort();
}

const encoder = new TextEncoder();
const encode = (text: string) => encoder.encode(text);
const everything = { database: null, match: null };

function linkTo(
  path: EnginePath,
  change = (socket: EngineSocket) => socket.socket,
): RetryingEndpoint {
  return {
    name: "engine",
    login: null,
    open: () => Promise.resolve(change(new EngineSocket(path, 1000))),
    retryMs: 1,
  };
}

function liveOf(node: RetryingEndpoint, options: Partial<LiveOptions> = {}): LiveSource {
  const servers = { nodes: [node], verify: () => Promise.resolve([]) };
  return new LiveSource(servers, { ...everything, ...options });
}

async function exported(source: ServerSource): Promise<Uint8Array<ArrayBuffer>> {
  const parts: Uint8Array<ArrayBuffer>[] = [], reader = await source.reader();
  const writer = new RdbFileWriter((bytes) => parts.push(bytes.slice()));
  for (let found = await reader.find(); found !== null; found = await reader.find()) {
    const database = found;
    await reader.read((key, payload, expiresAtMs) =>
      writer.entry(database, key, payload, expiresAtMs)
    );
  }
  writer.finish();
  return new Uint8Array(await new Blob(parts).arrayBuffer());
}

/** Reads it in pieces of so many bytes. */
function fileOf(bytes: Uint8Array, pieceBytes = 10_007): FileSource {
  let at = 0;
  const read = (into: Uint8Array) => {
    const piece = bytes.subarray(at, at + Math.min(into.length, pieceBytes));
    into.set(piece);
    at += piece.length;
    return piece.length || null;
  };
  const fail = (error: unknown): never => {
    throw error;
  };
  return new FileSource(
    read,
    { matches: null, database: null, replaces: false },
    { isChecked: false, size: bytes.length, fail, close: () => {} },
  );
}

async function bring(source: ImportSource, link: RetryingEndpoint): Promise<ImportTally> {
  const tally = new ImportTally(), targets = [1, 2].map(() => new ImportTarget(link, tally));
  await Promise.all(
    targets.map((target) => source.transfer((batch, database) => target.store(batch, database))),
  );
  return tally;
}

Deno.test("keys of all types survive export to a file and import from a server unchanged", async () => {
  const from = await filled(), expected = KEYS.length + 1;
  const file = await exported(new ServerSource(linkTo(from), everything));
  const sources = [
    fileOf(file),
    liveOf(linkTo(from)),
  ];
  const before = await contents(await filled());
  for (const source of sources) {
    const to = new EnginePath(), tally = await bring(source, linkTo(to));
    assert.deepEqual([tally.stored, tally.kept, tally.skipped.count], [expected, 0, 0]);
    assert.deepEqual(await contents(to), before);
    const again = await bring(fileOf(file), linkTo(to));
    // contents() has removed one TTL.
    assert.match(again.skipped.lines().join(), /already exists.*the TTL differs: "soon"$/);
    assert.deepEqual([again.stored, again.kept], [0, expected - 1]);
  }
});

/** What the files in tests/fixtures hold, which Redis 8.6 and Valkey 9.1 have saved: calls, and their replies in a line. */
const SAVED: readonly (readonly [call: string, reply: string])[] = [
  ["GET text", "value"],
  ["PEXPIRETIME text", "4102444800000"],
  ["GET number", "-12345"],
  ["GET packed", "much the same ".repeat(20)],
  ["HMGET hash a b", "1 two"],
  ["HLEN large-hash", "520"],
  ["HGET large-hash f519", "519"],
  ["HPEXPIRETIME ending FIELDS 2 a b", "-1 4102444800000"],
  ["HPEXPIRETIME large-ending FIELDS 2 f0 f519", "-1 4102444800000"],
  ["SMISMEMBER numbers 1 70000 7000000000 2", "1 1 1 0"],
  ["SMISMEMBER set a 1 b", "1 1 0"],
  ["SCARD large-set", "140"],
  ["LRANGE list 0 2", "a 1 -70000"],
  ["LRANGE list 3 4", `${"long".repeat(3000)} z`],
  ["ZRANGE scores 0 -1 WITHSCORES", "b -inf a 1.5"],
  ["ZSCORE large-scores m139", "34.75"],
  ["XRANGE stream - +", "1-1 field value 2-1 field 1 more x"],
  ["XPENDING stream group", "1 1-1 1-1 one 1"],
  ["SELECT 3", "OK"],
  ["GET other", "database"],
];

Deno.test("files from Redis 8.6 and Valkey 9.1 import completely, and a module value is reported", async () => {
  for (const [name, skipped] of [["redis-8.6", 1], ["valkey-9.1", 0]] as const) {
    const bytes = Deno.readFileSync(new URL(`../../../fixtures/${name}.rdb`, import.meta.url));
    const source = fileOf(bytes), to = new EnginePath(), tally = await bring(source, linkTo(to));
    assert.deepEqual([tally.stored, tally.skipped.count], [15, skipped], name);
    if (skipped > 0) assert.match(tally.skipped.lines()[0], /module type vectorset .*: "vectors"$/);
    assert.equal(source.definitions().codes.length, 1);
    await to.allReplies(encode("SELECT 0\r\n"));
    for (const [call, reply] of SAVED) {
      const lines = linesOf(await to.allReplies(encode(`${call}\r\n`)));
      assert.equal(lines.join(" "), reply, `${name}: ${call}`);
    }
  }
});

Deno.test("an import resumes with the next key after a lost connection or a LOADING error", async () => {
  const from = await filled(), to = new EnginePath();
  let opened = 0;
  // Each ends as a server does that is killed; every third one belongs to a server that has just been started.
  const breaking = (socket: EngineSocket): ClientSocket => {
    const isLoading = opened++ % 3 === 1;
    let leftBytes = 30_000;
    return {
      write: (bytes: Uint8Array) => socket.write(bytes),
      async read(into: Uint8Array) {
        if (isLoading) return encoder.encodeInto("-LOADING it loads\r\n", into).written;
        if (leftBytes <= 0) return null;
        const count = await socket.read(into);
        leftBytes -= count ?? 0;
        return count;
      },
      close: () => socket.close(),
    } as unknown as ClientSocket;
  };
  const source = liveOf(linkTo(from, breaking), { replaces: true });
  const tally = await bring(source, linkTo(to, breaking));
  assert.ok(opened > 8, `${opened} connections`);
  assert.deepEqual([tally.stored, tally.kept, tally.skipped.count], [KEYS.length + 1, 0, 0]);
  assert.deepEqual(await contents(to), await contents(await filled()));
});

Deno.test("a server that needs a password or speaks another protocol is reported immediately", async () => {
  for (
    const [reply, expected] of [
      ["-NOAUTH no\r\n", /rejected .*NOAUTH/],
      ["HTTP/1.1\r\n", /did not reply in the Redis protocol/],
    ]
  ) {
    const socket = {
      write: (bytes: Uint8Array) => Promise.resolve(bytes.length),
      read(into: Uint8Array) {
        return Promise.resolve(encoder.encodeInto(reply as string, into).written);
      },
      close: () => {},
    } as unknown as ClientSocket;
    const link = { name: "it", login: null, open: () => Promise.resolve(socket) };
    await assert.rejects(exported(new ServerSource(link, everything)), expected as RegExp);
  }
});

Deno.test("a key that SCAN returns twice is exported once, since Redis rejects duplicate keys", async () => {
  const value = [encode(":-1\r\n$13\r\n"), stringPayload(encode("5")), encode("\r\n")];
  const replies = [
    encode("*2\r\n$1\r\n7\r\n*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\na\r\n"),
    Uint8Array.from([...value, ...value].flatMap((part) => [...part])),
    encode("*2\r\n$1\r\n0\r\n*2\r\n$1\r\nb\r\n$1\r\nc\r\n"),
    Uint8Array.from(value.flatMap((part) => [...part])),
  ];
  const socket = {
    write: (bytes: Uint8Array) => Promise.resolve(bytes.length),
    read(into: Uint8Array) {
      const reply = replies.shift()!;
      into.set(reply);
      return Promise.resolve(reply.length);
    },
    close: () => {},
  } as unknown as ClientSocket;
  const link = { name: "it", login: null, open: () => Promise.resolve(socket) };
  const reader = await new ServerSource(link, { database: 0, match: null }).reader();
  const keys: string[] = [];
  while (await reader.find() !== null) {
    await reader.read((key) => void keys.push(new TextDecoder().decode(key)));
  }
  assert.deepEqual(keys, ["a", "b", "c"]);
});

Deno.test("a corrupt file is distinguished from an intact one", async () => {
  const path = new EnginePath();
  path.replies("SET a value\r\nSET b value\r\n");
  const file = await exported(new ServerSource(linkTo(path), everything));
  const store = () => Promise.resolve(), end = file.length;
  const read = (bytes: Uint8Array) => fileOf(bytes).transfer(store);
  const changed = (at: number, byte: number) => file.map((each, i) => i === at ? byte : each);
  await read(file);
  // As with `rdbchecksum no`.
  await read(file.map((each, i) => i < end - 8 ? each : 0));
  await assert.rejects(read(changed(file.lastIndexOf(97), 98)), /checksum mismatch/);
  await assert.rejects(read(file.subarray(0, end - 3)), /is truncated/);
  await assert.rejects(read(new Uint8Array([...file, ...encode("*1\r\n")])), /append-only file/);
});

Deno.test("parseAddress() takes the password from a variable or a file, and never from the address", async () => {
  const path = await Deno.makeTempFile(), variable = "MAYFLY_SOURCE_PASSWORD";
  const of = (address: string) => parseAddress(address).link.login;
  try {
    assert.equal(of("redis://[::1]:7000/3"), null);
    assert.equal(parseAddress("redis://[::1]:7000/3").database, 3);
    Deno.env.set(variable, "secret");
    assert.deepEqual(of("redis://host"), ["AUTH", "secret"]);
    assert.deepEqual(of("rediss://app%3A1@host"), ["AUTH", "app:1", "secret"]);
    await Deno.writeTextFile(path, "other\n");
    Deno.env.set(`${variable}_FILE`, path);
    assert.deepEqual(of("redis://host"), ["AUTH", "other"]);
    await Deno.remove(path);
    assert.throws(() => of("redis://host"), /cannot read MAYFLY_SOURCE_PASSWORD_FILE/);
    assert.throws(() => of("redis://app:secret@host"), /visible to other users/);
  } finally {
    Deno.env.delete(variable);
    Deno.env.delete(`${variable}_FILE`);
  }
});

Deno.test("an expiry time above 2^53 on a running server is clamped", async () => {
  const from = new EnginePath(), to = new EnginePath();
  from.replies("SET key value PX 9007199254740991\r\n");
  await bring(liveOf(linkTo(from)), linkTo(to));
  assert.ok(Number(linesOf(await to.allReplies(encode("PTTL key\r\n")))[0]) > 9e15);
});

Deno.test("a file with a type of Redis 8.10, 8.12 or Valkey 9.2 is rejected with its name and a route", async () => {
  const cases = [
    ["REDIS0015", 242, "a template hash of Redis 8.10"],
    ["REDIS0015", 30, "a template hash of Redis 8.10"],
    ["VALKEY081", 23, "a path hash of Valkey 9.2"],
    ["VALKEY081", 30, "a value"],
    ["REDIS0017", 33, "a compressed bitmap of Redis 8.12"],
    ["REDIS0017", 34, "a set with expiring members of Redis 8.12"],
    ["REDIS0017", 35, "a set with expiring members of Redis 8.12"],
    ["REDIS0017", 241, "a key with the NO-EVICT attribute of Redis 8.12"],
    ["REDIS0015", 33, "a value"],
    ["VALKEY081", 33, "a value"],
    ["VALKEY081", 242, "a command from a forkless sync of Valkey 9.2"],
  ] as const;
  for (const [header, type, name] of cases) {
    const read = fileOf(Uint8Array.of(...encode(header), type, 0)).transfer(() =>
      Promise.resolve()
    );
    await assert.rejects(read, new RegExp(`${name} \\(type ${type},.*import redis://`));
  }
});

Deno.test("an import from a server reads a template hash with HGETALL, and names a path hash", async () => {
  const dumped = (type: number, version: number) => {
    const payload = new Uint8Array(12).fill(type, 0, 1);
    writeFooter(payload, 0, 2, version);
    return [...encode(`:${Date.UTC(2100, 0)}\r\n$12\r\n`), ...payload, ...encode("\r\n")];
  };
  const replies = [
    encode("*2\r\n$1\r\n0\r\n*2\r\n$4\r\nuser\r\n$4\r\npath\r\n"),
    [...dumped(29, 15), ...dumped(23, 81)],
    encode("*4\r\n$1\r\na\r\n$1\r\n1\r\n"),
    encode("$1\r\nb\r\n$1\r\nx\r\n"),
  ];
  const socket = {
    write: (bytes: Uint8Array) => Promise.resolve(bytes.length),
    read: (into: Uint8Array) => (into.set(replies[0]), Promise.resolve(replies.shift()!.length)),
    close: () => {},
  } as unknown as ClientSocket;
  const source = liveOf(
    { name: "it", login: null, open: () => Promise.resolve(socket) },
    { database: 0, skip: ["point-in-time"] },
  );
  source.sources[0].readsExpiryTimes = true;
  const to = new EnginePath(), { skipped } = await bring(source, linkTo(to));
  assert.match(skipped.lines().join(), /^ {2}1 skipped: .*a path hash of Valkey 9.2.*"path"$/);
  assert.equal(
    linesOf(to.replies("HGETALL user\r\nPEXPIRETIME user\r\n")).join(" "),
    `a 1 b x ${Date.UTC(2100, 0)}`,
  );
});
