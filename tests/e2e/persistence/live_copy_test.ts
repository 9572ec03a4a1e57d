// suite: long
// `mayfly import redis://` and `mayfly export` take one point in time from any server, or say so.
import assert from "node:assert/strict";
import { parseAddress } from "../../../src/cli/transfer/server_source.ts";
import { watchWrites } from "../../../src/cli/transfer/write_watch.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { needs, needsAll } from "../../support/needs.ts";
import { makeCertificates } from "../../support/servers/certificates.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask, NodeGroup, untilReply } from "../../support/servers/node_group.ts";
import { startRedisCluster } from "../../support/servers/redis_cluster.ts";
import { locate, needsReference, startReference } from "../../support/servers/redis_server.ts";
import { freePort, runMayfly, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";
import { runHere } from "../../support/servers/tool_run.ts";
import { assertEachJobOnce, fill, moveJobs } from "./moving_jobs.ts";

type Server = { readonly port: number };

const addressOf = ({ port }: Server): string => `redis://127.0.0.1:${port}`;

async function exits(expected: number, { port }: Server, ...args: string[]): Promise<string> {
  const { code, stdout, error } = await runHere(...args, "--port", String(port));
  assert.equal(code, expected, `${args}: ${stdout}${error}`);
  return stdout + error;
}

/** Imports and exports `source` while jobs move on `writable`. */
async function assertWholeCopies(writable: Server, source: Server = writable): Promise<void> {
  await using target = await sharedServer({ workers: 1 });
  using folder = new DataDirectory();
  const file = `${folder.path}/copy.rdb`;
  {
    await using _ = moveJobs(writable);
    await exits(0, target, "import", addressOf(source));
    await exits(0, source, "export", file);
  }
  await assertEachJobOnce(target, "import");
  await ask(target, "FLUSHALL");
  await exits(0, target, "import", file);
  await assertEachJobOnce(target, "export");
}

for (const reference of ["redis", "valkey"] as const) {
  Deno.test(
    `each moving job is copied once from ${reference}`,
    needsReference(reference),
    async () => {
      await using source = await startReference({ reference });
      await fill(source);
      await assertWholeCopies(source);
      assert.deepEqual([...Deno.readDirSync(source.directory)].map(({ name }) => name), [
        "redis.conf",
      ]);
      await ask(source, "CONFIG", "SET", "repl-diskless-sync", "no");
      await assertWholeCopies(source);
    },
  );
}

Deno.test("each moving job is copied once from a replica", needsReference(), async () => {
  await using primary = await startReference();
  await fill(primary);
  await using replica = await startReference({ config: `replicaof 127.0.0.1 ${primary.port}` });
  await untilReply(replica, /master_link_status:up/, "INFO", "replication");
  await assertWholeCopies(primary, replica);
});

Deno.test("each moving job is copied once from mayfly", async () => {
  await using source = await startServer({ workers: 2 });
  await fill(source);
  await assertWholeCopies(source);
});

Deno.test("a file's keys are selected by database and pattern", needsReference(), async () => {
  await using source = await startReference();
  await using target = await sharedServer({ workers: 1 });
  using client = await connect(source.port);
  const keys = ["MSET", "a1", "1", "a2", "1", "b", "1", "", "1"];
  await client.pipeline([keys, ["SELECT", "3"], keys]);
  const file = `${source.directory}/copy.rdb`;
  assert.match(await exits(0, source, "export", file, "--db", "3", "--match", "a*"), /: 2 keys/);
  assert.match(await exits(0, source, "export", file, "--match", "*"), /: 8 keys/);
  const stored = await exits(0, target, "import", `${addressOf(source)}/3`, "--match", "a*");
  assert.match(stored, /: 2 keys stored/);
  assert.equal(await ask(target, "DBSIZE"), 0);
  assert.doesNotMatch(`${await ask(source, "INFO", "commandstats")}`, /cmdstat_scan/);
  assert.match(await exits(1, target, "import", `${addressOf(source)}/16`), /out of range/);
});

Deno.test("expired keys in a server's file are left out", needsReference(), async () => {
  await using source = await startReference({ config: "enable-debug-command yes" });
  await using target = await sharedServer({ workers: 1 });
  await ask(source, "DEBUG", "SET-ACTIVE-EXPIRE", "0");
  await ask(source, "SET", "gone", "1", "PX", "1");
  const output = await exits(0, target, "import", addressOf(source));
  assert.match(output, /0 keys stored.*\n {2}1 skipped: they have expired/);
  assert.match(await exits(0, source, "export", `${source.directory}/copy.rdb`), /: 0 keys/);
});

Deno.test("TTLs are kept if the source's clock is wrong", async () => {
  using clock = new ServerClock();
  clock.advance(Date.now() - clock.nowMs + 7_200_000);
  await using source = await startServer({ workers: 1, clock });
  await using target = await sharedServer({ workers: 1 });
  using folder = new DataDirectory();
  await ask(source, "SET", "lock", "1", "EX", "600");
  await exits(0, source, "export", `${folder.path}/copy.rdb`);
  for (const from of [addressOf(source), `${folder.path}/copy.rdb`]) {
    await exits(0, target, "import", from, "--replace");
    const ttl = Number(await ask(target, "TTL", "lock"));
    assert.ok(ttl > 500 && ttl <= 600, `${from}: ${ttl}`);
  }
});

Deno.test(
  "a stray key in the file of a Redis Cluster's node is named",
  needsReference(),
  async () => {
    await using cluster = await startRedisCluster(2, 0, locate("redis")!);
    await using target = await sharedServer({ workers: 1 });
    const [first, second] = cluster.nodes;
    await ask(first, "SET", "b", "1");
    await ask(second, "SET", "a", "current");
    using client = await connect(first.port);
    const slot = `${await ask(first, "CLUSTER", "KEYSLOT", "a")}`;
    await client.pipeline([
      ["CLUSTER", "SETSLOT", slot, "IMPORTING", `${await ask(second, "CLUSTER", "MYID")}`],
      ["ASKING"],
      ["SET", "a", "stray"],
      ["CLUSTER", "SETSLOT", slot, "STABLE"],
    ]);
    assert.match(
      await exits(1, target, "import", addressOf(first)),
      /2 keys stored[^]*owns the slot.*"a"/,
    );
    assert.equal(await ask(target, "GET", "a"), "current");
    await exits(0, target, "import", addressOf(first), "--skip", "stray-keys");
    assert.match(
      await exits(0, target, "import", addressOf(first), "--match", "b"),
      /1 skipped: they already/,
    );
  },
);

Deno.test(
  "a restricted user gets the file over TLS",
  needsAll(needsReference(), needs("openssl")),
  async () => {
    using folder = new DataDirectory();
    const { path } = folder;
    const tlsPort = freePort();
    await makeCertificates(path);
    await using source = await startReference({
      config: `tls-port ${tlsPort}\ntls-auth-clients no\ntls-cert-file ${path}/cert.pem
      tls-key-file ${path}/key.pem\nuser mover on >secret +sync +replconf`,
    });
    await using target = await sharedServer({ workers: 1 });
    await ask(source, "SET", "key", "value");
    const env = {
      MAYFLY_SOURCE_PASSWORD: "secret",
      MAYFLY_SOURCE_TLS_CA_CERT_FILE: `${path}/ca.pem`,
    };
    const args = ["import", `rediss://mover@localhost:${tlsPort}`, "--port", `${target.port}`];
    const { code, stdout, stderr } = await runMayfly(args, { env });
    assert.equal(code, 0, stdout + stderr);
    assert.equal(await ask(target, "GET", "key"), "value");
  },
);

Deno.test(
  "without SYNC, a copy fails only if the source takes writes",
  needsReference(),
  async () => {
    await using source = await startReference({ config: 'rename-command SYNC ""' });
    await using target = await sharedServer({ workers: 1 });
    await fill(source);
    await exits(0, target, "import", addressOf(source));
    await assertEachJobOnce(target, "the scan of an idle server");
    await using _ = moveJobs(source);
    const failure = /unknown command 'SYNC'.* took writes.*--skip point-in-time/;
    assert.match(await exits(1, target, "import", addressOf(source), "--replace"), failure);
    assert.match(await exits(1, source, "export", `${source.directory}/copy.rdb`), failure);
    await exits(0, target, "import", addressOf(source), "--replace", "--skip", "point-in-time");
  },
);

/** Relays to a server, but answers SYNC with `reply` and then disconnects. */
function relayWith(reply: Uint8Array, { port }: Server): Server & Disposable {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const relay = async (client: Deno.Conn): Promise<void> => {
    using _ = client;
    using server = await Deno.connect({ hostname: "127.0.0.1", port });
    const writer = server.writable.getWriter();
    server.readable.pipeTo(client.writable).catch(() => {});
    for await (const request of client.readable) {
      if (new TextDecoder().decode(request).includes("\nSYNC\r")) {
        return void await client.write(reply);
      }
      await writer.write(request);
    }
  };
  void (async () => {
    for await (const client of listener) relay(client).catch(() => {});
  })();
  return { port: listener.addr.port, [Symbol.dispose]: () => listener.close() };
}

Deno.test(
  "nothing is copied from a file that is cut, corrupt or unknown",
  needsReference(),
  async () => {
    await using source = await startReference();
    await using target = await sharedServer({ workers: 1 });
    await ask(source, "RPUSH", "list", "a");
    const start = "REDIS0015\x00\x04junk\x01x";
    const files = [`${start}\x63\x01k\x01v`, `${start}\xff12345678`];
    for (
      const reply of [`$999\r\n${start}`, ...files.map((file) => `$${file.length}\r\n${file}`)]
    ) {
      using relay = relayWith(
        Uint8Array.from(reply, (letter) => letter.charCodeAt(0)),
        source,
      );
      const file = `${source.directory}/copy.rdb`;
      await exits(0, relay, "export", file);
      for (const from of [addressOf(relay), file]) {
        await exits(0, target, "import", from);
        assert.deepEqual(await ask(target, "KEYS", "*"), ["list"]);
        await ask(target, "FLUSHALL");
      }
    }
  },
);

/** Returns whether the commands, which are separated by semicolons, count as writes. */
async function countsAsWrite(server: Server, commands: string): Promise<boolean> {
  const findWrites = await watchWrites(parseAddress(addressOf(server)).link);
  for (const line of commands.split("; ")) await ask(server, ...line.split(" "));
  const writes = await findWrites();
  assert.doesNotMatch(`${writes}`, /may have/);
  return writes !== null;
}

Deno.test("watchWrites() tells writes from reads, polls and saves", needsReference(), async () => {
  await using redis = await startReference();
  await using mayfly = await startServer({ workers: 2 });
  for (const server of [redis, mayfly]) {
    assert.equal(await countsAsWrite(server, "SET a 1"), true);
    assert.equal(await countsAsWrite(server, "GET a; SCAN 0; PTTL a; SAVE"), false);
    assert.equal(await countsAsWrite(server, "EVAL redis.call('INCR','a') 0; SAVE"), true);
    assert.equal(await countsAsWrite(server, "EVAL redis.call('GET','a') 0"), false);
  }
  assert.equal(await countsAsWrite(redis, "LPOP empty"), false);
  const findWrites = await watchWrites(parseAddress(addressOf(mayfly)).link);
  await (await fetch(`http://127.0.0.1:${mayfly.httpPort}/v1/keys/a`, { method: "PUT", body: "1" }))
    .text();
  assert.equal(await findWrites(), "it took writes");
});

Deno.test(
  "watchWrites() does not vouch for a replica of mayfly",
  needs("nats-server"),
  async () => {
    await using group = await NodeGroup.start();
    const [primary, replica] = await group.addPair();
    const findWrites = await watchWrites(parseAddress(addressOf(replica)).link);
    await ask(primary, "SET", "a", "1");
    assert.match(`${await findWrites()}`, /may have taken writes/);
  },
);
