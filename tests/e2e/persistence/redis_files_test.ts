// suite: long
// Config files, ACL files and data files that Redis 8.8 and Valkey 9.1 write are accepted and mean the same.
import assert from "node:assert/strict";
import { needsTmpfs } from "../../support/needs.ts";
import {
  needsReference,
  type Reference,
  startReference,
} from "../../support/servers/redis_server.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { bindMount } from "../../support/servers/bind_mount.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";

const PASSWORD = `a\\b "ä" it's`;
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

class Folder {
  readonly path = Deno.makeTempDirSync({ prefix: "mayfly-files-" });

  write(name: string, text: string): string {
    Deno.writeTextFileSync(`${this.path}/${name}`, text);
    return `${this.path}/${name}`;
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.path, { recursive: true });
  }
}

/** Runs commands that are separated by semicolons, none of which may fail, and returns the last reply. */
async function run(client: RespClient, script: string): Promise<unknown> {
  const lines = script.trim().split(/\s*(?:\n|;)\s*/);
  const replies = (await client.pipeline(lines.map((line) => line.split(" ")))).map(plain);
  replies.forEach((reply, i) => assert.doesNotMatch(String(reply), /^-[A-Z]/, lines[i]));
  return replies.at(-1);
}

const DATA = `
  SET text hello EX 50000; SET counter 5; SETRANGE large 600000 x; HSET hash a 1 b 2; HEXPIRE hash 50000 FIELDS 1 a
  RPUSH list a b c; SADD set a b; SADD numbers 1 2; ZADD zset 0.95 a 2 b; PFADD hll a; XADD stream 1 f v
  XADD stream 2 f v; XGROUP CREATE stream g 0; XREADGROUP GROUP g c STREAMS stream >; SELECT 3; SET other 1; SELECT 0`;
const READS = [
  ..."GET text; GET counter; STRLEN large; HMGET hash a b c; HPEXPIRETIME hash FIELDS 3 a b c"
    .split("; "),
  ..."LRANGE list 0 -1; SORT set ALPHA; SORT numbers; ZRANGE zset 0 -1 WITHSCORES; PFCOUNT hll"
    .split("; "),
  ..."XRANGE stream - +; XPENDING stream g; PEXPIRETIME text; MGET renewed gone; PEXPIRETIME renewed"
    .split("; "),
  ..."HMGET session a b; DBSIZE; FCALL one 0; SELECT 3; GET other".split("; "),
].map((line) => line.split(" "));

async function fill(client: RespClient): Promise<void> {
  await run(client, DATA);
  await client.command(
    "FUNCTION",
    "LOAD",
    "#!lua name=l\nredis.register_function('one', function() return 1 end)",
  );
}

async function contents(port: number): Promise<unknown[]> {
  using client = await connect(port);
  return (await client.pipeline(READS)).map(plain);
}

function withEach(title: string, fn: (reference: Reference) => Promise<void>): void {
  for (const reference of ["redis", "valkey"] as const) {
    Deno.test({
      name: `${title}: ${reference}`,
      ...needsReference(reference),
      fn: () => fn(reference),
    });
  }
}

withEach("a rewritten config file gives the same users and settings", async (reference) => {
  await using other = await startReference({ reference });
  using theirs = await connect(other.port);
  await run(
    theirs,
    `
    CONFIG SET proto-max-bulk-len 1gb maxmemory 64mb slowlog-max-len 7 hide-user-data-from-log yes
    ACL SETUSER app on >secret ~app:* &news +@read +set (%R~shared:* +get)`,
  );
  await theirs.command("CONFIG", "SET", "requirepass", PASSWORD);
  await run(theirs, "CONFIG REWRITE");
  const path = `${other.directory}/redis.conf`, flags = ["--config", path];
  const users = (await run(theirs, "ACL LIST") as string[]).map((line) =>
    line.replaceAll(" alldbs", "")
  );
  for (const isRewritten of [false, true]) {
    await using server = await startServer({ workers: 1, flags });
    using client = await connect(server.port);
    assert.match(String(plain(await client.command("PING"))), /^-NOAUTH/);
    assert.equal(plain(await client.command("AUTH", PASSWORD)), "+OK");
    assert.deepEqual(await run(client, "ACL LIST"), isRewritten ? users.slice(1) : users);
    assert.deepEqual(await run(client, "CONFIG GET slowlog-max-len"), ["slowlog-max-len", "7"]);
    await run(client, "ACL DELUSER app; CONFIG REWRITE");
    await server.stop();
    assert.match(server.output().stderr, /eviction policy noeviction, /);
  }
});

withEach("every setting that the server knows may be in the config file", async (reference) => {
  await using other = await startReference({ reference });
  using theirs = await connect(other.port);
  const flat = await run(theirs, "CONFIG GET *") as string[];
  const lines = flat.flatMap((name, i) =>
    i % 2 === 1 || /^(?:replica|slave)of$/.test(name) ? [] : [`${name} ${flat[i + 1] || '""'}`]
  );
  using folder = new Folder();
  await using server = await startServer({
    workers: 1,
    flags: ["--config", folder.write("all.conf", lines.join("\n"))],
  });
  using client = await connect(server.port);
  assert.equal(await run(client, "PING"), "+PONG");
});

withEach("a saved ACL file gives the same users", async (reference) => {
  using folder = new Folder();
  const path = folder.write("users.acl", "");
  await using other = await startReference({ reference, flags: ["--aclfile", path] });
  using theirs = await connect(other.port);
  await run(
    theirs,
    "ACL SETUSER app on >secret %R~app:* +@all -@dangerous -migrate -script|debug; ACL SAVE",
  );
  await using server = await startServer({ workers: 1, flags: ["--aclfile", path] });
  using client = await connect(server.port);
  const expected = (await run(theirs, "ACL LIST") as string[]).map((line) =>
    line.replace(" alldbs", "")
  );
  assert.deepEqual(await run(client, "ACL LIST"), expected);
});

Deno.test("an ACL file may have comments and module categories, and acl-pubsub-default applies to it", async () => {
  using folder = new Folder();
  const users = folder.write(
    "users.acl",
    "# shop\nuser app on >pw ~* +publish +@json +@search +@bloom +ts.add\n",
  );
  const config = folder.write("redis.conf", `acl-pubsub-default allchannels\naclfile "${users}"\n`);
  await using server = await startServer({
    workers: 1,
    flags: ["--config", config, "--redis-version", "7.2.4"],
  });
  using client = await connect(server.port);
  assert.match(await run(client, "INFO server") as string, /redis_version:7\.2\.4\r/);
  await run(client, "AUTH app pw; PUBLISH news 1; JSON.SET k $ 1; FT._LIST");
  assert.match(String(plain(await client.command("GET", "k"))), /^-NOPERM/);
});

Deno.test("a security setting that cannot be honored stops startup, and no password is logged", async () => {
  using folder = new Folder();
  const cases: [line: string, cause: RegExp][] = [
    ["user app on >pw db=1 +@all", /line 2: .*databases is not supported/],
    ["user app on hunter2 +@all", /line 2: Error in rule 2/],
    ["tls-auth-clients-user CN", /line 2: .*by certificate is not supported/],
    ['rename-command FLUSHALL ""', /line 2: .*ACL rules/],
  ];
  for (const [line, cause] of cases) {
    const config = folder.write("redis.conf", `persistence off\n${line}\n`);
    const { code, stderr } = await runMayfly(["--config", config, "--port", "0", "--workers", "1"]);
    assert.notEqual(code, 0, line);
    assert.match(stderr, cause);
    assert.doesNotMatch(stderr, /hunter2/);
  }
});

Deno.test("a password from the environment overrides the default user of the config file", async () => {
  using folder = new Folder();
  const flags = ["--config", folder.write("redis.conf", "user default on nopass ~* &* +@all\n")];
  await using server = await startServer({
    workers: 1,
    flags,
    env: { MAYFLY_REQUIREPASS: "secret" },
  });
  using client = await connect(server.port);
  assert.match(String(plain(await client.command("PING"))), /^-NOAUTH/);
  await run(client, "AUTH secret");
});

const persistent = (directory: string) => ["--persistence", "on", "--data-dir", directory];

withEach("dump.rdb in an empty data directory is imported once", async (reference) => {
  await using other = await startReference({ reference });
  using theirs = await connect(other.port);
  await fill(theirs);
  await run(theirs, "SAVE");
  const expected = await contents(other.port),
    dump = Deno.readFileSync(`${other.directory}/dump.rdb`);
  for (const step of ["first", "interrupted", "later"]) {
    // What a crash before the first snapshot leaves.
    if (step === "interrupted") {
      Deno.writeTextFileSync(`${other.directory}/IMPORTING`, "");
      Deno.renameSync(`${other.directory}/dump.rdb.imported`, `${other.directory}/dump.rdb`);
    }
    await using server = await startServer({ workers: 2, flags: persistent(other.directory) });
    using client = await connect(server.port);
    if (step === "later") assert.equal(await run(client, "GET counter"), "6");
    else assert.deepEqual(await contents(server.port), expected, step);
    await run(client, "INCR counter; WAITAOF 1 0 0");
    await server.kill();
  }
  assert.deepEqual(Deno.readFileSync(`${other.directory}/dump.rdb.imported`), dump);
});

withEach("import replays an appendonlydir, also given one of its files", async (reference) => {
  await using other = await startReference({
    reference,
    isLogged: true,
    flags: ["--appendfsync", "always"],
  });
  using theirs = await connect(other.port);
  await fill(theirs);
  // These TTLs are in the base file and pass before the import. Later commands extend some of them.
  await run(
    theirs,
    "SET renewed 1 PX 1500; SET gone 1 PX 1500; HSETEX session PX 1500 FIELDS 2 a 1 b 1; BGREWRITEAOF",
  );
  const expiredAtMs = Date.now() + 1600;
  await run(
    theirs,
    `
    INCR renewed; INCR gone; EXPIRE renewed 50000; HEXPIRE session 50000 FIELDS 1 a; MULTI; INCR counter; LPOP list
    EXEC; HSET hash c 3; XACK stream g 1; XADD stream 3 f v; XREADGROUP GROUP g d STREAMS stream >; SREM set a
    SELECT 3; APPEND other 2; SELECT 0`,
  );
  while (
    Date.now() < expiredAtMs ||
    /aof_rewrite_in_progress:1/.test(await run(theirs, "INFO persistence") as string)
  ) await sleep(50);
  const directory = `${other.directory}/appendonlydir`;
  const file = (part: string) =>
    `${directory}/${
      [...Deno.readDirSync(directory)].find(({ name }) => name.includes(part))!.name
    }`;
  await contents(other.port);
  const expected = await contents(other.port);
  // A crash has left half a transaction.
  Deno.writeTextFileSync(
    file(".incr."),
    "*1\r\n$5\r\nMULTI\r\n*1\r\n$8\r\nFLUSHALL\r\n*1\r\n$4\r\nEX",
    { append: true },
  );
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port);
  const load = (...args: string[]) => runMayfly(["import", ...args, "--port", String(server.port)]);
  for (const [path, ...flags] of [[directory], [file(".base."), "--skip", "truncated"]]) {
    await run(client, "FLUSHALL");
    const { code, stdout, stderr } = await load(path, ...flags);
    assert.equal(code, flags.length > 0 ? 0 : 1, stdout + stderr);
    assert.match(stdout, /incomplete/);
    assert.deepEqual(await contents(server.port), expected);
  }
  assert.match((await load(directory)).stderr, /needs an empty standalone server/);
});

Deno.test("CONFIG GET dir is absolute", async () => {
  await using server = await startServer({
    workers: 1,
    flags: ["--data-dir", "./data"],
  });
  using client = await connect(server.port);
  assert.match((await run(client, "CONFIG GET dir") as string[])[1], /^(?:\/|[A-Z]:).*data$/);
});

const MOUNTS = needsTmpfs();

Deno.test("CONFIG REWRITE writes a bind-mounted file", MOUNTS, async () => {
  using folder = new Folder();
  const path = folder.write("redis.conf", "timeout 30\n");
  using _mount = bindMount(path, "rw");
  await using server = await startServer({ workers: 1, flags: ["--config", path] });
  using client = await connect(server.port);
  await run(client, "CONFIG SET timeout 7; CONFIG REWRITE");
  assert.match(await Deno.readTextFile(path), /timeout 7$/m);
});

Deno.test("wal verify reads a read-only backup", MOUNTS, async () => {
  using folder = new Folder();
  {
    await using server = await startServer({ workers: 1, flags: persistent(folder.path) });
    using client = await connect(server.port);
    await run(client, "SET k v");
  }
  using _mount = bindMount(folder.path, "ro");
  const { code, stderr } = await runMayfly(["wal", "verify", folder.path]);
  assert.equal(code, 0, stderr);
});

Deno.test("a short JSON body that is not UTF-8 is rejected with that cause", async () => {
  await using server = await startServer({ workers: 1 });
  const response = await fetch(`http://127.0.0.1:${server.httpPort}/v1/command`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: Uint8Array.from('["SET","k","caf\xe9"]', (letter) => letter.charCodeAt(0)),
  });
  assert.equal(response.status, 400);
  assert.match(await response.text(), /not valid UTF-8/);
});
