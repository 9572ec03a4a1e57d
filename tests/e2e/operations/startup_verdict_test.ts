// suite: long
// `mayfly wal verify` and startup agree on each directory, and over-long names do not prevent either.
import assert from "node:assert/strict";
import { slotOf } from "../../../src/bytes/slots.ts";
import { DirectoryWriter } from "../../../src/wal/files/directory_writer.ts";
import { DirectoryDisk } from "../../../src/wal/disk/disk.ts";
import { EffectWriter } from "../../../src/wal/encoding/effect_writer.ts";
import { readEffectLine } from "../../../src/wal/text/effect_lines.ts";
import { SERVER_ID } from "../../support/engine/log_maker.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

const NO_LIMITS = { keyBytesMax: 1e6, valueBytesMax: 2 ** 29, elementNameBytesMax: 1e6 };
const EXPIRES_AT_MS = 2 ** 42;
const BYSTANDERS = Array.from({ length: 300 }, (_, i) => `k${i}`);

function put(key: string, rest: object = {}): object {
  const value = "type" in rest ? {} : { type: "string", value: key.slice(0, 9) };
  return { effect: "put", database: 0, key, expiresAtMs: 0, ...value, ...rest };
}

function rows(...pairs: readonly (readonly [string, string])[]): object[] {
  return pairs.map(([name, value]) => ({ name, value }));
}

/** A directory with one record per effect, written without the limits of `wal load`. */
function directoryOf(log: readonly object[], snapshot: readonly object[] = []) {
  const path = Deno.makeTempDirSync();
  const writer = new DirectoryWriter({ disk: new DirectoryDisk(path), serverId: SERVER_ID });
  const encoded = (effect: object) => {
    const effects = new EffectWriter(1024), line = JSON.stringify({ sequence: 1, ...effect });
    assert.equal(readEffectLine(line, effects, NO_LIMITS), 1);
    return effects.bytes.subarray(0, effects.length);
  };
  for (const effect of snapshot) writer.snapshotRecord(encoded(effect));
  writer.beginLog(snapshot.length === 0 ? 1 : 5);
  for (const effect of log) writer.record(encoded(effect));
  writer.finish();
  return { path, [Symbol.dispose]: () => Deno.removeSync(path, { recursive: true }) };
}

function serve(path: string, ...flags: string[]) {
  return startServer({ workers: 2, flags: ["--persistence", "on", "--data-dir", path, ...flags] });
}

Deno.test("over-long keys and stream names are renamed with a warning, and nothing is lost", async () => {
  const text = "t".repeat(40_000), hash = `{user}${"h".repeat(70_000)}`, gone = "r".repeat(40_000);
  using directory = directoryOf(
    [
      ...BYSTANDERS.map((key) => put(key)),
      put(text),
      { effect: "range", database: 0, key: text, offset: 9, value: "!" },
      { effect: "expire", database: 0, key: text, expiresAtMs: EXPIRES_AT_MS },
      { effect: "setFields", database: 0, key: hash, fields: [{ name: "b", value: "2" }] },
      put(gone),
      { effect: "remove", database: 0, key: gone },
      put("x", {
        type: "stream",
        rows: [...rows(["stream", "1-1 0-0 1 1"]), { name: "1-1", fields: ["a", "b"] }],
      }),
      {
        effect: "setRows",
        database: 0,
        key: "x",
        rows: rows(
          ["group 1", `1-1 1 ${"g".repeat(17_000)}`],
          ["consumer 1 2", `5 ${"n".repeat(66_000)}`],
          ["pending 1 1-1", "2 1 5"],
        ),
      },
    ],
    [put(hash, { type: "hash", fields: [{ name: "a", value: "1" }] })],
  );
  const verified = await runHere("wal", "verify", directory.path);
  assert.equal(verified.code, 0, verified.error);
  const names = Array.from(verified.stdout.matchAll(/renamed to "([^"]+)"/g), ([, name]) => name);
  const [newHash, newText, , group, consumer] = names;
  assert.equal(names.length, 5, verified.stdout);
  const slot = (key: string) => slotOf(new TextEncoder().encode(key));
  assert.deepEqual([slot(newText), slot(newHash)], [slot(text), slot(hash)]);
  // The second start reads the snapshot that the first one saved.
  for (const warned of [names, []]) {
    await using server = await serve(directory.path);
    using client = await connect(server.port);
    const ask = async (...words: string[]) => plain(await client.command(...words));
    assert.deepEqual(await ask("MGET", ...BYSTANDERS), BYSTANDERS);
    assert.equal(await ask("DBSIZE"), BYSTANDERS.length + 3);
    assert.equal(await ask("GET", newText), "ttttttttt!");
    assert.equal(await ask("PEXPIRETIME", newText), EXPIRES_AT_MS);
    assert.deepEqual(await ask("HMGET", newHash, "a", "b"), ["1", "2"]);
    assert.deepEqual(await ask("XPENDING", "x", group), [1, "1-1", "1-1", [[consumer, "1"]]]);
    assert.equal(await ask("SAVE"), "+OK");
    const logged = server.output().stderr.matchAll(/WARN.*renamed to "([^"]+)"/g);
    assert.deepEqual(Array.from(logged, ([, name]) => name), warned);
  }
});

Deno.test("a key above a lowered --max-key-bytes is kept with a warning, also across a snapshot", async () => {
  const key = "k".repeat(200);
  // Large enough for the workers to share the loading.
  const filler = BYSTANDERS.map((each) => put(each, { value: "v".repeat(40_000) }));
  using directory = directoryOf([put("other")], filler.toSpliced(150, 0, put(key)));
  const warning = /200 bytes, database 0\) exceeds --max-key-bytes 100: it is loaded and kept/;
  const verified = await runHere("wal", "verify", directory.path, "--max-key-bytes", "100");
  assert.equal(verified.code, 0, verified.error);
  assert.match(verified.stdout, warning);
  {
    await using server = await serve(directory.path, "--max-key-bytes", "100");
    using client = await connect(server.port);
    assert.equal(plain(await client.command("SAVE")), "+OK");
    assert.match(server.output().stderr, warning);
  }
  await using server = await serve(directory.path);
  using client = await connect(server.port);
  assert.equal(plain(await client.command("GET", key)), "kkkkkkkkk");
  assert.equal(plain(await client.command("DBSIZE")), filler.length + 2);
});

const SMALL = ["--maxmemory", "8mb", "--max-value-bytes", "1mb"];
const UNLOADABLE: readonly (readonly [RegExp, object[], string[]])[] = [
  [
    /a stream row is malformed/,
    [put("x", { type: "stream", rows: rows(["stream", "nonsense"]) })],
    [],
  ],
  [
    /search index i is not JSON/,
    [{ effect: "searchIndex", database: 0, key: "i", value: "{" }],
    [],
  ],
  [/raise --maxmemory/, [
    put("k"),
    { effect: "range", database: 0, key: "k", offset: 100e6, value: "!" },
  ], SMALL],
];

Deno.test("wal verify fails for intact files that a server cannot load, with the same reason", async () => {
  for (const [reason, effects, flags] of UNLOADABLE) {
    using directory = directoryOf(effects);
    const verified = await runHere("wal", "verify", directory.path, ...flags);
    assert.equal(verified.code, 4, String(reason));
    assert.match(verified.error, reason);
    assert.equal((await runHere("wal", "verify", "--no-load", directory.path)).code, 0);
    const started = await runMayfly(
      ["serve", "--port", "0", "--workers", "1", "--data-dir", directory.path, ...flags],
    );
    assert.equal(started.code, 1);
    assert.ok(started.stderr.includes(verified.error), started.stderr);
  }
});

Deno.test("wal verify accepts a file of a newer version that startup does not need", async () => {
  using directory = directoryOf([put("a")], [put("b")]);
  using newer = directoryOf([]);
  const writer = new DirectoryWriter({ disk: new DirectoryDisk(newer.path), serverId: SERVER_ID });
  writer.beginLog(2);
  writer.record(Uint8Array.of(0x92, 63, 0xc0));
  const name = writer.finish().files.find((each) => each.startsWith("wal-"))!;
  Deno.copyFileSync(`${newer.path}/${name}`, `${directory.path}/${name}`);
  const verified = await runHere("wal", "verify", directory.path);
  assert.equal(verified.code, 0, verified.error);
  assert.match(verified.stdout, /unknown kind 63.*; not needed$/m);
  await using _server = await serve(directory.path);
});

Deno.test("startup calls an unknown effect newer, and advises no repair", async () => {
  using data = new DataDirectory();
  const writer = new DirectoryWriter({ disk: new DirectoryDisk(data.path), serverId: SERVER_ID });
  writer.beginLog(1);
  writer.record(Uint8Array.of(0x92, 63, 0xc0));
  writer.finish();
  const ports = ["--port", "0", "--http-port", "off"];
  const { code, stderr } = await runMayfly([...ports, "--data-dir", data.path]);
  assert.equal(code, 1);
  assert.match(stderr, /written by a newer version of mayfly: effect of unknown kind 63/);
  assert.doesNotMatch(stderr, /corrupt|repair/);
});
