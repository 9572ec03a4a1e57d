// suite: long
// `mayfly import` of a table into full, restarting, restricted and clustered servers.
import assert from "node:assert/strict";
import { ids, imports, USER_KEY, writeParquet } from "../../support/data/parquet_files.ts";
import { untilKeys } from "../../support/data/versioned_tables.ts";
import { needs, needsAll, needsNodeRuntime, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, fill, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { needsReference, startReference } from "../../support/servers/redis_server.ts";
import { MayflyProcess, runMayfly, startServer } from "../../support/servers/server.ts";

const SLOWLY = ["--rate", "2000"];
const PRUNE = ["--replace", "--prune"];

function tableOf(folder: DataDirectory, from: number, to: number, textBytes = 8): string {
  const id = ids(from, to);
  const text = id.map((each) => `${each}`.padEnd(textBytes));
  return writeParquet(folder, "t.parquet", {
    id,
    text,
    x: Float32Array.from(id, (n) => Number(n) / 7),
  });
}

Deno.test("a full or evicting server fails the import before any pruning", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({
    flags: ["--maxmemory", "16mb", ...data.flags("never")],
  });
  await ask(server, "HSET", "user:-1", "text", "stale");
  const flags = [tableOf(folder, 0, 40_000, 1000), ...USER_KEY, ...PRUNE, "--force"];
  const full = await imports(1, server, ...flags);
  assert.match(full, /rejected HSETROWS: OOM /);
  const [, written] = /At least (\d+) of 40000 rows were written/.exec(
    full,
  )!;
  assert.ok(Number(written) > 0 && Number(written) < Number(await ask(server, "DBSIZE")), full);
  await ask(server, "FLUSHALL", "SYNC");
  await ask(server, "HSET", "user:-1", "text", "stale");
  await ask(server, "CONFIG", "SET", "maxmemory-policy", "volatile-ttl");
  assert.match(
    await imports(1, server, ...flags, "--ttl", "30s"),
    /has evicted or lost \d+ loaded rows, such as "user:\d+".* 40000 of/,
  );
  assert.equal(await ask(server, "HGET", "user:-1", "text"), "stale");
});

Deno.test("a refresh that evicts only a cache beside its table prunes", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using server = await startServer({
    flags: ["--maxmemory", "16mb", "--cache-rule", "answer:* evict=yes", ...data.flags("never")],
  });
  await fill(server, "answer:", 20_000, 1000);
  await ask(server, "HSET", "user:-1", "text", "stale");
  const cachedCount = Number(await ask(server, "DBSIZE"));
  const text = ids(0, 4000).map((id) => id === 7n ? null : `${id}`.padEnd(1000));
  const path = writeParquet(folder, "t.parquet", { id: ids(0, 4000), text });
  assert.match(
    await imports(0, server, path, ...USER_KEY, ...PRUNE, "--force"),
    /3999 rows stored[^]*deleted 1 row /,
  );
  assert.ok(Number(await ask(server, "DBSIZE")) < cachedCount + 2000);
  await imports(0, server, path, ...USER_KEY, ...PRUNE, "--verify");
});

Deno.test("an import outlasts a dropped connection, fails with the server, and can be repeated", async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  const flags = [tableOf(folder, 0, 4000), ...USER_KEY];
  await using first = await startServer({ flags: data.flags("always") });
  const dropped = imports(0, first, ...flags, ...SLOWLY);
  await untilKeys(first, 500);
  await ask(first, "CLIENT", "KILL", "SKIPME", "yes");
  await dropped;
  await imports(0, first, ...flags, "--verify");

  await ask(first, "FLUSHALL", "SYNC");
  await ask(first, "HSET", "user:-1", "text", "stale");
  const lost = imports(1, first, ...flags, ...SLOWLY, ...PRUNE, "--force");
  await untilKeys(first, 500);
  await first.kill();
  const [, written] = /cannot reach .* At least (\d+) of 4000 rows/.exec(await lost)!;
  await using second = await startServer({ flags: data.flags("always") });
  assert.ok(Number(await ask(second, "DBSIZE")) > Number(written));
  assert.equal(await ask(second, "EXISTS", "user:-1"), 1);
  await ask(second, "DEL", "mayfly-import:user:{}");
  await imports(0, second, ...flags, ...PRUNE);
  await second.kill();
  await using third = await startServer({ flags: data.flags("always") });
  assert.match(await imports(0, third, ...flags, "--verify"), /4000 of 4000 rows equal/);
  assert.equal(await ask(third, "DBSIZE"), 4000);
});

Deno.test(
  "an interrupted import reports its rows, and prunes nothing",
  needsUnix("signals"),
  async () => {
    using folder = new DataDirectory();
    await using server = await startServer();
    await ask(server, "HSET", "user:-1", "text", "stale");
    const flags = [...USER_KEY, ...SLOWLY, ...PRUNE, "--force", "-p", `${server.port}`];
    const loader = new MayflyProcess(["import", tableOf(folder, 0, 40_000), ...flags], {});
    await untilKeys(server, 100);
    loader.signal("SIGINT");
    assert.equal(await loader.exit, 1);
    const written = Number(await ask(server, "DBSIZE")) - 1;
    assert.match(
      loader.output().stderr,
      new RegExp(`interrupted. At least ${written} of 40000 rows`),
    );
  },
);

Deno.test("a restart fails the import before any pruning", needsUnix("SIGSTOP"), async () => {
  using folder = new DataDirectory();
  using data = new DataDirectory();
  await using first = await startServer({ flags: data.flags("always") });
  await ask(first, "HSET", "user:-1", "text", "stale");
  const flags = [...USER_KEY, ...SLOWLY, ...PRUNE, "--force", "-p", `${first.port}`];
  const loader = new MayflyProcess(["import", tableOf(folder, 0, 8000), ...flags], {});
  await untilKeys(first, 100);
  // A stopped loader cannot give up while the server starts.
  loader.signal("SIGSTOP");
  await first.kill();
  await using second = await startServer({ flags: data.flags("always"), port: first.port })
    .finally(() => loader.signal("SIGCONT"));
  assert.equal(await loader.exit, 1);
  assert.match(loader.output().stderr, /has restarted.* At least 8000 of 8000 rows/);
  assert.equal(await ask(second, "HGET", "user:-1", "text"), "stale");
});

Deno.test("an import needs only the permission for HSETROWS on its keys", async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  await ask(server, "ACL", "SETUSER", "loader", "on", ">secret", "~user:*", "+hsetrows");
  Deno.writeTextFileSync(`${folder.path}/password`, "secret\n");
  const flags = [
    tableOf(folder, 0, 9),
    "--user",
    "loader",
    "--password-file",
    `${folder.path}/password`,
  ];
  assert.match(await imports(0, server, ...flags, ...USER_KEY), /9 rows stored/);
  assert.match(
    await imports(1, server, ...flags, "--key", "item:{id}"),
    /rejected HSETROWS: NOPERM/,
  );
  assert.match(await imports(1, server, ...flags, ...USER_KEY, ...PRUNE), /rejected SET: NOPERM/);
  const rules = ["~mayfly-import:*", "+set", "+delifeq", "+scan", "+hrows", "+hlen"];
  await ask(server, "ACL", "SETUSER", "loader", ...rules);
  await ask(server, "HSET", "user:-1", "text", "stale");
  assert.match(await imports(0, server, ...flags, ...USER_KEY, ...PRUNE), /deleted 1 row /);
  assert.equal(await ask(server, "DBSIZE"), 9);
});

Deno.test("an import says that Redis cannot take a table", needsReference(), async () => {
  using folder = new DataDirectory();
  await using redis = await startReference();
  assert.match(await imports(1, redis, tableOf(folder, 0, 9), ...USER_KEY), /needs mayfly 0\.11/);
});

Deno.test("an import runs on Node.js", needsNodeRuntime(), async () => {
  using folder = new DataDirectory();
  await using server = await startServer({ runtime: "node" });
  await ask(server, "HSET", "user:-1", "text", "stale");
  tableOf(folder, 0, 50_000);
  const args = ["import", folder.path, ...USER_KEY, "-p", `${server.port}`];
  for (const flags of [[...PRUNE, "--force"], ["--verify"]]) {
    const { code, stderr } = await runMayfly([...args, ...flags], { runtime: "node" });
    assert.deepEqual([code, stderr], [0, ""]);
  }
  await imports(0, server, folder.path, ...USER_KEY, "--verify");
  assert.equal(await ask(server, "DBSIZE"), 50_000);
});

Deno.test(
  "an import loads and prunes a cluster, also while slots move",
  needs("nats-server"),
  async () => {
    using folder = new DataDirectory();
    await using cluster = await NodeGroup.start();
    const first = await cluster.primary([await cluster.add()]);
    const second = await cluster.primary([await cluster.add("--cluster-group", "2")]);
    const sizes = async (): Promise<
      number[]
    > => [Number(await ask(first, "DBSIZE")), Number(await ask(second, "DBSIZE"))];
    const moving = imports(0, first, tableOf(folder, 0, 6000), ...USER_KEY, ...SLOWLY);
    await untilKeys(first, 500);
    await untilReply(first, /^\+OK/, "CLUSTER", "GIVE", "2", "0-8191");
    await moving;
    for (const node of cluster.nodes) await untilReply(node, /slots,0-8191/, "CLUSTER", "GROUPS");
    await imports(0, second, `${folder.path}/t.parquet`, ...USER_KEY, "--verify");
    await until(
      "moved keys are gone",
      async () => (await sizes()).reduce((a, b) => a + b) === 6000,
    );

    const flags = [tableOf(folder, 2000, 60_000), ...USER_KEY];
    assert.match(
      await imports(0, second, ...flags, ...PRUNE, "--force"),
      /58000 rows stored[^]*deleted 2000 rows/,
    );
    await imports(0, first, ...flags, "--verify");
    const [one, other] = await sizes();
    assert.deepEqual([one + other, Math.min(one, other) > 25_000], [58_000, true]);
  },
);

for (const signal of ["SIGKILL", "SIGSTOP"] as const) {
  Deno.test(
    `a refresh continues on the new primary after ${signal}, and loses no row at the level ONE`,
    needsAll(needs("nats-server"), needsUnix(signal)),
    async () => {
      using folder = new DataDirectory();
      await using cluster = await NodeGroup.start();
      const [primary, replica] = await cluster.addPair(
        ...["--consistency", "one", "--cluster-forward", "no"],
      );
      await imports(0, replica, tableOf(folder, -10, 200), ...USER_KEY);
      const flags = [tableOf(folder, 0, 12_000, 500), ...USER_KEY, ...PRUNE];
      const load = imports(0, primary, ...flags, ...SLOWLY);
      await untilKeys(primary, 2000);
      Deno.kill(primary.pid, signal);
      try {
        assert.match(await load, /12000 rows stored[^]*deleted 10 rows/);
      } finally {
        await cluster.kill(primary);
      }
      await imports(0, replica, ...flags, "--verify");
      assert.equal(await ask(replica, "DBSIZE"), 12_000);
    },
  );
}

Deno.test(
  "a load asks for QUORUM only where the default is lower",
  needs("nats-server"),
  async () => {
    using folder = new DataDirectory();
    const path = tableOf(folder, 0, 9);
    for (const level of ["one", "all"]) {
      await using cluster = await NodeGroup.start();
      const node = await cluster.primary([await cluster.add("--consistency", level)]);
      await imports(0, node, path, ...USER_KEY);
      const calls = String(await ask(node, "INFO", "commandstats"));
      assert.equal(calls.includes("cmdstat_client|consistency:"), level === "one");
    }
  },
);
