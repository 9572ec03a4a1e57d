// suite: long
// A server that is started on Redis's folder loads the data, or refuses to start and says how to.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import { EVICT_ANY_KEY } from "../../support/eviction_flags.ts";
import { needs, needsAll, needsTmpfs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { bindMount } from "../../support/servers/bind_mount.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { needsReference, startReference } from "../../support/servers/redis_server.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";
import { runHere } from "../../support/servers/tool_run.ts";
import { fill } from "../memory/eviction_setup.ts";

const OLD_LOG = "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*3\r\n$3\r\nSET\r\n$1\r\nn\r\n$1\r\n2\r\n";

function test(name: string, fn: () => Promise<void>): void {
  Deno.test({ name, ...needsReference(), fn });
}

/** Returns a dump in which the key `n` is 1, after a script has run. */
async function createDump(script: string = ""): Promise<Uint8Array> {
  await using redis = await startReference();
  await ask(redis, "EVAL", `redis.call('SET', 'n', 1) ${script}`, "0");
  await ask(redis, "SAVE");
  return Deno.readFileSync(`${redis.directory}/dump.rdb`);
}

/** Returns the log of a server that must refuse to start. */
async function refusalOf(directory: string, ...flags: string[]): Promise<string> {
  const args = ["serve", "--port", "0", "--http-port", "0", "--workers", "1"];
  const { code, stderr } = await runMayfly([...args, "--data-dir", directory, ...flags]);
  assert.equal(code, 1, stderr);
  assert.doesNotMatch(stderr, /ready:/);
  return stderr;
}

/** Runs the command that a refusal names, and returns the value of `n` that it has imported. */
async function importAsAdvised(refusal: string): Promise<unknown> {
  const [, source] = /run: mayfly import '?(.*?)'? --port \d+$/m.exec(refusal) ??
    assert.fail(refusal);
  const [, link] = /link (\S+) to it/.exec(refusal) ?? [];
  if (link !== undefined) Deno.linkSync(link.replace(/\.aof$/, ""), link);
  await using target = await startServer({ workers: 1 });
  const { code, stdout, error } = await runHere("import", source, "--port", `${target.port}`);
  assert.equal(code, 0, stdout + error);
  return await ask(target, "GET", "n");
}

async function valueAfterStart(flags: readonly string[]): Promise<unknown> {
  await using server = await startServer({ workers: 1, flags });
  const value = await ask(server, "GET", "n");
  await server.stop();
  return value;
}

test("append-only files of any name stop every start, also beside an older dump", async () => {
  await using redis = await startReference({
    isLogged: true,
    flags: ["--appendfsync", "always", "--appenddirname", "the log", "--appendfilename", "a"],
  });
  for (const words of [["INCR", "n"], ["SAVE"], ["INCR", "n"]]) await ask(redis, ...words);
  await refusalOf(redis.directory);
  await refusalOf(redis.directory, "--persistence", "off");
  assert.equal(await importAsAdvised(await refusalOf(redis.directory)), "2");
  assert.equal(await importAsAdvised(await refusalOf(`${redis.directory}/the log`)), "2");
});

test("a single append-only file, or a dump with another name, stops the start", async () => {
  const dump = await createDump();
  for (const name of ["appendonly.aof", "journal", "dump-6379.rdb", "saved"]) {
    using directory = new DataDirectory();
    const isLog = /^[aj]/.test(name);
    Deno.writeFileSync(`${directory.path}/${isLog ? "dump.rdb" : name}`, dump);
    if (isLog) Deno.writeTextFileSync(`${directory.path}/${name}`, OLD_LOG);
    assert.equal(await importAsAdvised(await refusalOf(directory.path)), isLog ? "2" : "1", name);
  }
});

test("a dump that is cut, corrupt or too large stops the start until that is corrected", async () => {
  const dump = await createDump("for i = 1, 40 do redis.call('SETRANGE', 'k' .. i, 1e6, 'x') end");
  using directory = new DataDirectory();
  const path = `${directory.path}/dump.rdb`;
  for (const bytes of [dump.subarray(0, 0), dump.subarray(0, -999), dump.with(-1, ~dump.at(-1)!)]) {
    Deno.writeFileSync(path, bytes);
    assert.match(await refusalOf(directory.path), /dump\.rdb was not imported: .* a sound copy/);
  }
  Deno.writeFileSync(path, dump);
  for (const persistence of ["on", "on", "off"]) {
    const log = await refusalOf(
      directory.path,
      "--maxmemory",
      "16mb",
      "--persistence",
      persistence,
    );
    assert.match(log, /does not fit in memory.* raise --maxmemory/);
  }
  // The keys of the failed import must not remain.
  Deno.renameSync(path, `${directory.path}/temp-1.rdb`);
  {
    await using server = await startServer({ workers: 1, flags: directory.flags("always") });
    assert.equal(await ask(server, "DBSIZE"), 0);
    await server.stop();
  }
  // Nothing has been written, so a dump that arrives later is still imported.
  Deno.writeFileSync(path, dump);
  assert.equal(await valueAfterStart(directory.flags("always")), "1");
});

test("a dump that exceeds the memory loses only declared caches, and keeps no part of a key", async () => {
  using directory = new DataDirectory();
  const dump = await createDump(`for i = 1, 12000 do
    redis.call('SET', 'answer:' .. i, string.rep('a', 1000))
    redis.call('SET', 'session:' .. i, string.rep('s', 300), 'EX', 3600)
    for j = 1, 8 do redis.call('HSET', 'answer:large', i .. ':' .. j, redis.sha1hex(i .. j):rep(20)) end
  end`);
  Deno.writeFileSync(`${directory.path}/dump.rdb`, dump);
  const flags = ["--maxmemory", "16mb", "--cache-rule", "answer:* evict=yes"];
  await using server = await startServer({
    workers: 1,
    flags: [...directory.flags("never"), ...flags],
  });
  assert.equal((await ask(server, "KEYS", "session:*") as unknown[]).length, 12_000);
  assert.equal(await ask(server, "EXISTS", "answer:large"), 0);
  assert.match(server.output().stderr, /evicted: \d+ keys of declared caches/);
});

test("a key that cannot be stored stops the start", async () => {
  using directory = new DataDirectory();
  const dump = await createDump("redis.call('SET', string.rep('k', 70000), 1)");
  Deno.writeFileSync(`${directory.path}/dump.rdb`, dump);
  assert.match(await refusalOf(directory.path), /was not imported: .*key.* run: mayfly import/);
});

test("without persistence, each start loads the dump that the config file names", async () => {
  using directory = new DataDirectory();
  const { path } = directory;
  Deno.writeFileSync(`${path}/other.rdb`, await createDump());
  Deno.mkdirSync(`${path}/appendonlydir`);
  Deno.writeTextFileSync(`${path}/appendonly.aof`, "");
  Deno.writeTextFileSync(`${path}/redis.conf`, `dir ${path}\nsave ""\ndbfilename other.rdb\n`);
  for (let i = 0; i < 2; i++) {
    assert.equal(await valueAfterStart(["--config", `${path}/redis.conf`]), "1");
  }
  assert.equal([...Deno.readDirSync(path)].length, 4);
});

const filesIn = ({ path }: DataDirectory): string[] =>
  [...Deno.readDirSync(path)].map(({ name }) => name).filter((name) => /^(?:dump|IMP)/.test(name))
    .sort();

/** Starts a server, increments `n`, and kills it. Returns the new value and the log. */
async function incrementIn(directory: DataDirectory): Promise<string> {
  await using server = await startServer({ workers: 1, flags: directory.flags("always") });
  const value = await ask(server, "INCR", "n");
  await server.kill();
  return `${value} ${server.output().stderr}`;
}

function redate(path: string, offsetMs: number): void {
  const time = new Date(Date.now() + offsetMs);
  Deno.utimeSync(path, time, time);
}

test("an imported dump is renamed, and replaces no earlier one", async () => {
  using directory = new DataDirectory();
  const dump = await createDump();
  const path = `${directory.path}/dump.rdb`;
  Deno.writeFileSync(path, dump);
  Deno.writeTextFileSync(`${path}.imported`, "earlier");
  assert.match(await incrementIn(directory), /^2 .*renamed .*imported\.2.* return to Redis/s);
  assert.deepEqual(filesIn(directory), ["dump.rdb.imported", "dump.rdb.imported.2"]);
  assert.deepEqual(Deno.readFileSync(`${path}.imported.2`), dump);
  assert.doesNotMatch(await incrementIn(directory), /dump\.rdb/);
  // The same file again is a restore.
  Deno.writeFileSync(path, dump);
  assert.match(await refusalOf(directory.path), /dump\.rdb was not imported: it is newer/);
});

test("beside stored data, a newer dump stops the start, and an older one causes a warning", async () => {
  using directory = new DataDirectory();
  const path = `${directory.path}/dump.rdb`;
  await incrementIn(directory);
  Deno.writeFileSync(path, await createDump());
  Deno.writeTextFileSync(`${directory.path}/appendonly.aof`, OLD_LOG);
  const withoutWal = ["--data-dir", directory.path];
  for (let i = 0; i < 2; i++) {
    assert.match(await refusalOf(directory.path), /it is newer .* into an empty --data-dir/);
    assert.equal(await valueAfterStart(withoutWal), "1");
  }
  redate(path, -60_000);
  assert.equal(await valueAfterStart(withoutWal), null);
  assert.match(await incrementIn(directory), /^2 .*WARN[^\n]*dump\.rdb is ignored/s);
  assert.deepEqual(filesIn(directory), ["dump.rdb"]);
});

Deno.test(
  "a dump that cannot be renamed is imported once, and renamed by a later start",
  needsAll(needsReference(), needsTmpfs()),
  async () => {
    using directory = new DataDirectory();
    const path = `${directory.path}/dump.rdb`;
    const dump = await createDump();
    Deno.writeFileSync(path, dump);
    redate(path, 3_600_000);
    {
      using _ = bindMount(path, "ro");
      assert.match(await incrementIn(directory), /^2 .*WARN[^\n]*cannot be renamed/s);
      assert.match(await incrementIn(directory), /^3 .*WARN[^\n]*cannot be renamed/s);
    }
    // A crash between the import and the rename leaves the same files.
    Deno.writeFileSync(path, await createDump("redis.call('SET', 'n', 7)"));
    assert.match(await refusalOf(directory.path), /it is newer/);
    Deno.writeFileSync(path, dump);
    assert.match(await incrementIn(directory), /^4 .*renamed/s);
    assert.deepEqual(filesIn(directory), ["dump.rdb.imported"]);
  },
);

Deno.test({
  name: "a new cluster node refuses a dump, and one that has run before warns of it",
  ...needsReference().ignore ? needsReference() : needs("nats-server"),
  async fn() {
    const dump = await createDump();
    using directory = new DataDirectory();
    Deno.writeFileSync(`${directory.path}/dump.rdb`, dump);
    await using cluster = await NodeGroup.start();
    const log = await refusalOf(directory.path, "--cluster", cluster.urls);
    assert.equal(await importAsAdvised(log), "1");
    Deno.mkdirSync(`${directory.path}/cluster`);
    const node = await cluster.primary([await cluster.add("--data-dir", directory.path)]);
    await untilReply(node, /^0$/, "DBSIZE");
    assert.match(node.output().stderr, /WARN.*dump\.rdb is ignored/);
  },
});

Deno.test(
  "the backup of a full server loads with as much memory, or a little less",
  needs("redis-cli"),
  async () => {
    using directory = new DataDirectory();
    await using source = await startServer({ workers: 1, flags: ["--maxmemory", "32mb"] });
    using client = await connect(source.port);
    await fill(client, "answer", 0, 40_000, "EX", "3600");
    await ask(source, "CONFIG", "SET", "maxmemory-policy", "noeviction");
    const args = ["-p", String(source.port), "--rdb", `${directory.path}/dump.rdb`];
    assert.ok((await new Deno.Command("redis-cli", { args }).output()).success);
    const flags = [...directory.flags("interval"), "--maxmemory", "31mb", ...EVICT_ANY_KEY];
    await using target = await startServer({ workers: 1, flags });
    assert.equal(await ask(target, "DBSIZE"), await ask(source, "DBSIZE"));
    using writer = await connect(target.port);
    await fill(writer, "new", 0, 5000, "EX", "3600");
    await until(
      "the excess is evicted",
      () => infoNumber(writer, "used_memory"),
      (bytes) => bytes <= 31 * 2 ** 20,
    );
  },
);

Deno.test("a compressed file of Valkey is named at startup and by an import, also as an AOF's base", async () => {
  using directory = new DataDirectory();
  const named = /compressed file of Valkey 9\.2.*rdbcompression lzf/;
  // The envelope, and the start of an LZ4 frame.
  const bytes = Uint8Array.of(0x56, 0x43, 0x53, 1, 1, 0, 1, 0x04, 0x22, 0x4d, 0x18, 0x40, 0x40);
  const pathOf = (name: string): string => `${directory.path}/${name}`;
  Deno.writeFileSync(pathOf("saved"), bytes);
  assert.match(await refusalOf(directory.path), /saved/);
  Deno.renameSync(pathOf("saved"), pathOf("dump.rdb"));
  assert.match(await refusalOf(directory.path), named);

  Deno.writeFileSync(pathOf("log.aof.1.base.rdb"), bytes);
  Deno.writeTextFileSync(pathOf("log.aof.manifest"), "file log.aof.1.base.rdb seq 1 type b\n");
  await using target = await startServer({ workers: 1 });
  for (const name of ["dump.rdb", "log.aof.manifest"]) {
    const { code, error } = await runHere("import", pathOf(name), "--port", `${target.port}`);
    assert.equal(code, 1);
    assert.match(error, named);
  }
});
