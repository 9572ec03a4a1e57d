// suite: long
// `mayfly import --follow` against real servers: the cut-over under load, and what can go wrong.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { contentsOf, differencesOf } from "../../support/data/server_contents.ts";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { makeCertificates } from "../../support/servers/certificates.ts";
import { ImportFollower } from "../../support/servers/import_follower.ts";
import { ask, untilReply } from "../../support/servers/node_group.ts";
import { startRedisCluster } from "../../support/servers/redis_cluster.ts";
import { locate, needsReference, startReference } from "../../support/servers/redis_server.ts";
import { freePort, startServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

type Server = { readonly port: number };

const config = "repl-diskless-sync-delay 0\nenable-debug-command yes";
const WRITERS = 4;

function test(name: string, fn: () => Promise<void>, need = needsReference()): void {
  Deno.test({ name, ...needsAll(needsUnix("signals"), need), fn });
}

async function run({ port }: Server, commands: string): Promise<unknown> {
  using client = await connect(port, { timeoutMs: 60_000 });
  const replies = await client.pipeline(commands.split(/;\s*/).map((line) => line.split(" ")));
  return plain(replies.at(-1)!);
}

async function assertComplete(follower: ImportFollower, target: Server, ...sources: Server[]) {
  const { code, stdout, stderr } = await follower.interrupt();
  assert.equal(code, 0, stdout + stderr);
  assert.match(stdout, /stopped at offset \d+/);
  const expected = (await Promise.all(sources.map(({ port }) => contentsOf(port))))
    .flatMap((contents) => [...contents]);
  assert.deepEqual(differencesOf(new Map(expected), await contentsOf(target.port)), []);
}

test("the guide's cut-over under load loses no acknowledged write, and repeats none", async () => {
  await using source = await startReference({ config: `${config}\nrepl-backlog-size 64mb` });
  await using target = await startServer({ workers: 2 });
  await run(source, "DEBUG POPULATE 20000");
  const switched = Promise.withResolvers<void>(), acknowledged = new Array(WRITERS).fill(0);
  let isWriting = true, pauseMs = 0;
  const write = async (id: number) => {
    using old = await connect(source.port), next = await connect(target.port);
    for (let client: RespClient = old, doneAtMs = performance.now(); isWriting;) {
      const number = String(acknowledged[id] + 1);
      const replies = await client.pipeline(
        [["MULTI"], ["INCR", `count${id}`], ["RPUSH", `list${id}`, number], ["EXEC"]],
      );
      if (!Array.isArray(replies[3])) {
        assert.match(String(replies.map(plain)), /NOREPLICAS/);
        client = await switched.promise.then(() => next);
        continue;
      }
      assert.deepEqual(plain(replies[3]), [++acknowledged[id], acknowledged[id]]);
      pauseMs = Math.max(pauseMs, performance.now() - doneAtMs);
      doneAtMs = performance.now();
    }
  };
  const writers = Promise.all(acknowledged.map((_, id) => write(id)));
  const untilMore = () => {
    const before = [...acknowledged];
    const more = () => acknowledged.every((count, id) => count > before[id] + 100);
    return Promise.race([writers, until("more writes", more)]);
  };
  await using follower = new ImportFollower(source.port, target.port);
  await follower.untilPrinted(/^caught up/);
  for (let broken = 1; broken <= 2; broken++) {
    assert.equal(await run(source, "CLIENT KILL TYPE replica"), 1);
    await follower.untilPrinted(/resumed at offset/, broken);
    await untilMore();
  }
  assert.equal(await run(source, "SET probe 1; WAIT 1 0"), 1);
  assert.equal(await run(target, "GET probe"), "1");

  await run(source, "CONFIG SET min-replicas-to-write 99");
  const { code, stdout, stderr } = await follower.interrupt();
  switched.resolve();
  await untilMore();
  isWriting = false;
  await writers;
  assert.equal(code, 0, stdout + stderr);
  for (const [id, count] of acknowledged.entries()) {
    const expected = Array.from({ length: count }, (_, i) => String(i + 1));
    assert.deepEqual(await run(target, `LRANGE list${id} 0 -1`), expected);
  }
  assert.match(String(await run(source, "INFO stats")), /sync_full:1\b/);
  console.log(`${acknowledged} transactions; the longest pause was ${Math.round(pauseMs)} ms`);
});

test("a follower that has skipped a key does not advise the switch", async () => {
  await using source = await startReference({ config });
  await using target = await startServer({ workers: 1, flags: ["--max-value-bytes", "1mb"] });
  await run(source, "SET small 1; SETRANGE large 2000000 x");
  await using follower = new ImportFollower(source.port, target.port);
  await follower.untilPrinted(/^caught up, but incomplete: 1 skipped/);
  const { code, stdout } = await follower.interrupt();
  assert.equal(code, 1);
  assert.doesNotMatch(stdout, /to switch/);
});

test("keys outlive their TTL while the target lags, and a new snapshot replaces stale data", async () => {
  await using source = await startReference({ config: `${config}\nrepl-backlog-size 16kb` });
  const port = freePort();
  let target = await startServer({ workers: 1, port });
  await using _ = { [Symbol.asyncDispose]: () => target[Symbol.asyncDispose]() };
  await run(source, "SET stale 1; SELECT 3; SET stale 1");
  await ask(
    source,
    "FUNCTION",
    "LOAD",
    "#!lua name=old\nredis.register_function('f', function() end)",
  );
  await using follower = new ImportFollower(source.port, port);
  await follower.untilPrinted(/^caught up/);

  const endsAtMs = Date.now() + 1500;
  await run(source, `SET session 1 PXAT ${endsAtMs}; HSETEX h PXAT ${endsAtMs} FIELDS 1 a 1`);
  using writer = await connect(source.port);
  await writer.pipeline([["SET", "probe", "1"], ["WAIT", "1", "0"]]);
  follower.signal("SIGSTOP");
  await run(source, "INCR session; PERSIST session; HPERSIST h FIELDS 1 a");
  await untilReply(target, /^0$/, "EXISTS", "session", "h");
  follower.signal("SIGCONT");
  await writer.pipeline([["SET", "probe", "2"], ["WAIT", "1", "0"]]);
  assert.deepEqual(differencesOf(await contentsOf(source.port), await contentsOf(port)), []);

  follower.signal("SIGSTOP");
  await run(source, "CLIENT KILL TYPE replica; DEL stale; FUNCTION FLUSH; SELECT 3; DEL stale");
  await run(source, `DEBUG CHANGE-REPL-ID; INCR counter`);
  follower.signal("SIGCONT");
  await follower.untilPrinted(/cannot resume/);
  await untilReply(target, /^1$/, "GET", "counter");
  assert.deepEqual(await run(target, "FUNCTION LIST"), []);
  assert.deepEqual(differencesOf(await contentsOf(source.port), await contentsOf(port)), []);

  await target.kill();
  await run(source, "INCR counter");
  target = await startServer({ workers: 1, port });
  await untilReply(target, /^2$/, "GET", "counter");
  await assertComplete(follower, target, source);
  // Background expiry runs again.
  await untilReply(target, /^\+OK$/, "SET", "short", "1", "PX", "1");
  await untilReply(target, /expired_keys:[1-9]/, "INFO", "stats");
});

test("the target keeps its keys if the source has lost them in a restart", async () => {
  await using target = await startServer({ workers: 1 });
  // The application may write before the follower is back, and an old dump may bring other values.
  for (const [before, after] of [["PING", "PING"], ["PING", "SET new 1"], ["SAVE", "PING"]]) {
    await using source = await startReference({ config });
    await run(target, "FLUSHALL");
    await run(source, "DEBUG POPULATE 1000; SET counter 1");
    await using follower = new ImportFollower(source.port, target.port);
    await follower.untilPrinted(/^caught up/);
    await run(source, `${before}; INCR counter; WAIT 1 0`);
    follower.signal("SIGSTOP");
    await assert.rejects(run(source, "DEBUG CRASH-AND-RECOVER"));
    await until(
      "the source is back",
      () => run(source, "DBSIZE").then(Number.isInteger, () => false),
    );
    await run(source, after);
    follower.signal("SIGCONT");
    const { code, stderr } = await follower.ended();
    assert.deepEqual([code, /has restarted .* keeps its keys/.test(stderr)], [1, true], stderr);
    assert.deepEqual([await run(target, "DBSIZE"), await run(target, "GET counter")], [1001, "2"]);
  }
});

test("the target keeps its keys if the source, a replica, is emptied by a new primary", async () => {
  await using source = await startReference({ config });
  await using empty = await startReference({ config });
  await using target = await startServer({ workers: 1 });
  await run(source, "DEBUG POPULATE 1000");
  await using follower = new ImportFollower(source.port, target.port);
  await follower.untilPrinted(/^caught up/);
  await run(source, `REPLICAOF 127.0.0.1 ${empty.port}`);
  assert.match((await follower.ended()).stderr, /keeps its keys/);
  assert.equal(await run(target, "DBSIZE"), 1000);
});

test("every primary of a cluster is followed, through a flush, a new snapshot and a failover", async () => {
  await using cluster = await startRedisCluster(2, 1, locate("redis")!);
  await using target = await startServer({ workers: 1 });
  // The slots of {b} and {a} belong to the first and the second primary.
  const [first, second, replica] = cluster.nodes;
  await run(first, "SET {b}old 1");
  await run(second, "SET {a}kept 1; SET {a}stale 1");
  await using follower = new ImportFollower(second.port, target.port);
  await follower.untilPrinted(/^caught up/);
  await run(first, "FLUSHALL; INCR {b}new; WAIT 2 0");
  assert.deepEqual((await run(target, "KEYS *") as string[]).sort(), [
    "{a}kept",
    "{a}stale",
    "{b}new",
  ]);

  follower.signal("SIGSTOP");
  await run(second, "CONFIG SET repl-backlog-size 16384; CLIENT KILL TYPE replica; DEL {a}stale");
  await run(second, Array(40).fill(`SET {a}filler ${"x".repeat(20_000)}`).join(";"));
  follower.signal("SIGCONT");
  await follower.untilPrinted(/cannot resume/);

  await run(replica, "CLUSTER FAILOVER TAKEOVER");
  await untilReply(replica, /^\d+$/, "INCR", "{b}new");
  await untilReply(target, /^2$/, "GET", "{b}new");
  await untilReply(target, /^1$/, "EXISTS", "{a}filler");
  // The other primary may report CLUSTERDOWN until it has heard of the takeover.
  await untilReply(second, new RegExp(`MOVED .*:${replica.port}$`), "GET", "{b}new");
  await assertComplete(follower, target, replica, second);

  await run(target, "FLUSHALL");
  await using again = new ImportFollower(second.port, target.port);
  await again.untilPrinted(/^caught up/);
  await run(second, `CLUSTER SETSLOT 16000 MIGRATING ${await run(replica, "CLUSTER MYID")}`);
  assert.match((await again.ended()).stderr, /the slots of .* have changed/);
});

test("a password, a restricted user and TLS work", async () => {
  const folder = await Deno.makeTempDir(), tlsPort = freePort();
  using _ = { [Symbol.dispose]: () => Deno.removeSync(folder, { recursive: true }) };
  await makeCertificates(folder);
  await using source = await startReference({
    config: `${config}\ntls-port ${tlsPort}\ntls-auth-clients no\ntls-cert-file ${folder}/cert.pem
      tls-key-file ${folder}/key.pem\nuser mover on >secret +psync +replconf +info`,
  });
  await using target = await startServer({ workers: 1 });
  await run(source, "SET before 1");
  await using follower = new ImportFollower(`rediss://mover@localhost:${tlsPort}`, target.port, {
    MAYFLY_SOURCE_PASSWORD: "secret",
    MAYFLY_SOURCE_TLS_CA_CERT_FILE: `${folder}/ca.pem`,
  });
  await follower.untilPrinted(/^caught up/);
  await run(source, "SET after 1");
  await assertComplete(follower, target, source);
}, { ...needsReference(), ...needsReference().ignore ? {} : needs("openssl") });

test("an unsuitable source or target is an error that names the cause", async () => {
  await using source = await startReference({ config: `${config}\ndatabases 32` });
  await using target = await startServer({ workers: 1, flags: ["--maxmemory", "16mb"] });
  const address = `redis://127.0.0.1:${source.port}`;
  const errorOf = async (from: string, ...flags: string[]) =>
    (await runHere("import", from, "--follow", "--port", `${target.port}`, ...flags)).error;
  assert.match(await errorOf("dump.rdb"), /--follow needs redis:/);
  assert.match(await errorOf(address, "--match", "a*"), /cannot be used with/);
  await run(target, "SET mine 1");
  assert.match(await errorOf(address), /needs an empty standalone server/);
  await run(target, "DEL mine");

  await run(source, "ACL SETUSER default -psync");
  await using forbidden = new ImportFollower(source.port, target.port);
  assert.match((await forbidden.ended()).stderr, /PSYNC.*mayfly import without --follow/);
  await run(source, "ACL SETUSER default +psync; ARSET array 0 a; SET plain 1");

  await using partial = new ImportFollower(source.port, target.port);
  await partial.untilPrinted(/^caught up/);
  await run(source, "ARSET later 0 a; SELECT 20; SET plain 20; SELECT 0; SET last 1");
  const { code, stdout } = await partial.interrupt();
  assert.equal(code, 1);
  for (const line of [/an array.*"array"/, /'ARSET': "later"/, /0 to 15: "plain"/]) {
    assert.match(stdout, line);
  }
  assert.deepEqual(await run(target, "MGET plain last"), ["1", "1"]);

  await run(source, "FLUSHALL; DEBUG POPULATE 4000 key 8000");
  for (const [policy, cause] of [["allkeys-lru", /has evicted/], ["noeviction", /OOM/]] as const) {
    await run(target, `FLUSHALL; CONFIG SET maxmemory-policy ${policy}`);
    await using follower = new ImportFollower(source.port, target.port);
    const { code, stderr } = await follower.ended();
    assert.deepEqual([code, cause.test(stderr)], [1, true], stderr);
  }
});

test("collections that exceed the request limit arrive in pieces", async () => {
  await using source = await startReference({ config, isLogged: true });
  await using target = await startServer({ workers: 1, flags: ["--maxmemory", "128mb"] });
  // Compressed, the list is small. The stream is sent as it is.
  const fill = (command: string) =>
    ask(source, "EVAL", `for i = 1, 66 do redis.call(${command}, string.rep('x', 2^20)) end`, "0");
  await fill("'RPUSH', 'list'");
  await run(source, "PEXPIRE list 900000; BGREWRITEAOF");
  await untilReply(source, /aof_rewrite_in_progress:0/, "INFO", "persistence");
  const port = String(target.port);
  for (const from of [`redis://127.0.0.1:${source.port}`, `${source.directory}/appendonlydir`]) {
    const { code, stdout, error } = await runHere("import", from, "--port", port);
    assert.equal(code, 0, stdout + error);
    assert.equal(await run(target, "LLEN list"), 66);
    assert.ok(await run(target, "PTTL list") as number > 0);
    await run(target, "FLUSHALL");
  }
  await run(source, "DEL list; CONFIG SET rdbcompression no");
  await fill("'XADD', 'stream', i, 'a'");
  await run(
    source,
    "XGROUP CREATE stream g 0; XREADGROUP GROUP g c COUNT 3 STREAMS stream >; XDEL stream 2",
  );
  await using follower = new ImportFollower(source.port, target.port);
  await follower.untilPrinted(/^caught up/);
  for (const command of ["XLEN stream", "XINFO GROUPS stream", "XPENDING stream g"]) {
    assert.deepEqual(await run(target, command), await run(source, command));
  }
});

Deno.test("a proxy that closes the connection at replication commands gets the same advice", async () => {
  await using target = await startServer({ workers: 1 });
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const serve = async (connection: Deno.Conn) => {
    using _ = connection;
    for (const bytes = new Uint8Array(1024); await connection.read(bytes) !== null;) {
      const request = new TextDecoder().decode(bytes);
      if (request.includes("REPLCONF")) return;
      const reply = request.includes("SLOTS") ? "-ERR unknown command\r\n" : "$0\r\n\r\n";
      await connection.write(new TextEncoder().encode(reply));
      bytes.fill(0);
    }
  };
  (async () => {
    for await (const connection of listener) serve(connection).catch(() => {});
  })();
  await using follower = new ImportFollower(listener.addr.port, target.port);
  assert.match((await follower.ended()).stderr, /closed.*mayfly import without --follow/);
});

test("a replica that has lost its primary does not confirm the switch", async () => {
  await using primary = await startReference({ config });
  await using replica = await startReference({
    config: `${config}\nreplicaof 127.0.0.1 ${primary.port}`,
  });
  await using target = await startServer({ workers: 1 });
  await untilReply(replica, /master_link_status:up/, "INFO", "replication");
  await using follower = new ImportFollower(replica.port, target.port);
  await follower.untilPrinted(/^caught up/);
  await run(replica, "CONFIG SET masterauth wrong; CLIENT KILL TYPE master");
  const { code, stderr } = await follower.interrupt();
  assert.equal(code, 1);
  assert.match(stderr, /has lost its primary/);
});
