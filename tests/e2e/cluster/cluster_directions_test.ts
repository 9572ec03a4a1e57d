// suite: long
// Nodes send clients only to addresses that work, and client libraries find the primary by them.
import assert from "node:assert/strict";
import { ClusterProcesses, PORTS } from "../../../tools/cluster/cluster_processes.ts";
import { ChaosCluster } from "../../chaos/chaos_cluster.ts";
import { FAULTS } from "../../chaos/chaos_faults.ts";
import { LibraryClients } from "../../chaos/library_clients.ts";
import { connect, plain, RespClient } from "../../support/clients/resp_client.ts";
import { needs, needsAll, needsPythonModule } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { makeCertificates } from "../../support/servers/certificates.ts";
import { freePortBase } from "../../support/servers/free_port.ts";
import { ask, NodeGroup, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import { freePort } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const NO_SANITIZERS = { sanitizeOps: false, sanitizeResources: false };

async function isCutOff(port: number, folder: string): Promise<void> {
  const node = { port };
  await untilReply(
    node,
    /cluster_problem:the replication log in NATS is un/,
    "INFO",
    "replication",
  );
  assert.equal(await ask(node, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main"), null);
  assert.deepEqual(await ask(node, "SENTINEL", "MASTERS"), []);
  assert.match(`${await ask(node, "SENTINEL", "MASTER", "main")}`, /^-ERR No such master/);
  assert.match(`${await ask(node, "CLUSTER", "SLOTS")}`, /^-CLUSTERDOWN /);
  assert.match(`${await ask(node, "CLUSTER", "INFO")}`, /cluster_state:fail/);
  assert.match(`${await ask(node, "ROLE")}`, /^slave,,0,/);
  assert.match(`${await ask(node, "CLUSTER", "FAILOVER", "FORCE")}`, /^-ERR /);
  const exported = await runHere("export", `${folder}/dump.rdb`, "--port", `${port}`);
  assert.match(exported.error, /some slots of the cluster at .* have no primary/);
  const ready = await fetch(`http://127.0.0.1:${port + 100}/readyz`);
  assert.equal(ready.status, 503, await ready.text());
  using client = await connect(port, { timeoutMs: WAIT_MS });
  await client.command("CLIENT", "CONSISTENCY", "ONE");
  assert.equal(plain(await client.command("GET", "kept")), "1");
}

Deno.test("twelve clients find the primary after a partition, a switch-over and a crash", {
  ...needsAll(needs("nats-server"), needsPythonModule("redis")),
  ...NO_SANITIZERS,
}, async () => {
  const portBase = freePortBase(PORTS), processes = new ClusterProcesses("nats-server", portBase);
  const cluster = new ChaosCluster(processes, { portBase, groups: 1, nodes: 3 });
  using clients = new LibraryClients(["a", "b"]);
  try {
    await cluster.start();
    const old = await cluster.findPrimary(1);
    const [next, replica] = cluster.ports.filter((port) => port !== old);
    assert.equal(await ask({ port: old }, "SET", "kept", "1"), "+OK");
    await untilReply({ port: replica }, /^1$/, "GET", "kept");
    clients.start("before", [old, replica, next]);
    await clients.untilAllWrite();

    // The partition lasts until all clients have recovered.
    for (const port of [old, replica]) cluster.cut(port);
    await untilReply({ port: next }, /^master/, "ROLE");
    clients.start("during", [old, replica, next]);
    await Promise.all([old, replica].map((port) => isCutOff(port, processes.directory)));
    await clients.untilAllWrite();
    for (const port of [old, replica]) cluster.mend(port);
    await cluster.isReady();

    for (const kind of ["switch", "kill"] as const) {
      clients.start("during", cluster.ports);
      await FAULTS[kind](cluster, 1);
      await clients.untilAllWrite();
    }
    const port = await cluster.findPrimary(1);
    // If a NATS server joined late, its copy shows at the node's next periodic check.
    await untilReply({ port }, /cluster_log_copies:3/, "INFO");
    const info = `${await ask({ port }, "INFO")}`;
    const isOld = /cluster_nats_version:2\.1[01]\./.test(info);
    assert.match(info, isOld ? /durability:at risk: NATS/ : /durability:ok if NATS has sync_/);
  } catch (error) {
    throw new Error(processes.lastWords.join("\n"), { cause: error });
  } finally {
    clients[Symbol.dispose]();
    cluster.close();
    for (const process of processes.all.values()) process.signal("SIGKILL");
    await processes.stop();
  }
});

Deno.test("a node's redirections and warnings", {
  ...needs("nats-server", "openssl"),
  ...NO_SANITIZERS,
}, async (test) => {
  await using group = await NodeGroup.start();
  const folder = group.nats.directory;
  await makeCertificates(folder);
  const caCerts = [Deno.readTextFileSync(`${folder}/ca.pem`)];
  const add = async (...flags: string[]) => {
    const tls = freePort(), https = freePort();
    const files = ["--tls-cert-file", `${folder}/cert.pem`, "--tls-key-file", `${folder}/key.pem`];
    const node = await group.add(
      ...files,
      "--tls-port",
      `${tls}`,
      "--https-port",
      `${https}`,
      ...flags,
    );
    return { node, tls, https };
  };
  const primary = await add();
  await group.primary();
  const replica = await add("--maxmemory", "100mb");
  const openTls = async (port: number) => {
    const conn = await Deno.connectTls({ hostname: "127.0.0.1", port, caCerts });
    return new RespClient(conn as unknown as Deno.TcpConn, WAIT_MS);
  };

  await test.step("plain, TLS and HTTPS clients get ports of their own kind", async () => {
    using secure = await openTls(replica.tls);
    for (
      const [command, pattern] of [
        ["SET a 1", "^-MOVED 15495 127.0.0.1:PORT$"],
        ["CLUSTER SLOTS", "^0,16383,127.0.0.1,PORT,"],
        ["CLUSTER SHARDS", "port,PORT,"],
        ["CLUSTER NODES", ":PORT@0 master"],
        ["SENTINEL GET-MASTER-ADDR-BY-NAME main", ",PORT$"],
        [
          "SENTINEL MASTERS",
          "^name,main,ip,127.0.0.1,port,PORT,.*name,main-1,ip,127.0.0.1,port,PORT,",
        ],
        ["ROLE", "^slave,127.0.0.1,PORT,"],
        ["INFO replication", "master_port:PORT"],
      ]
    ) {
      const words = command.split(" "),
        of = (port: number) => new RegExp(pattern.replaceAll("PORT", `${port}`));
      await untilReply(replica.node, of(primary.node.port), ...words);
      await until(
        command,
        async () => of(primary.tls).test(`${plain(await secure.command(...words))}`),
      );
    }
    using client = Deno.createHttpClient({ caCerts });
    const init = { method: "PUT", body: "1", redirect: "manual", client } as const;
    const response = await fetch(`https://localhost:${replica.https}/v1/keys/a`, init);
    await response.body?.cancel();
    assert.equal(response.headers.get("location"), `https://127.0.0.1:${primary.https}/v1/keys/a`);
  });

  await test.step("a smaller replica and a single NATS server cause warnings", async () => {
    const log = () => replica.node.output().stderr;
    await until(log, () => /maxmemory of 104857600 bytes is below its primary's/.test(log()));
    assert.doesNotMatch(primary.node.output().stderr, /is below its primary's/);
    assert.match(log(), /WARN.*can lose acknowledged writes: .*keeps 1 copy/);
    assert.match(`${await ask(replica.node, "INFO")}`, /cluster_durability:at risk: .*1 copy/);
    const { stdout } = await runHere("cluster", "status", "--port", `${replica.node.port}`);
    assert.match(stdout, /^ {2}durability at risk: .*1 copy/m);
  });

  await test.step("+switch-master has both names, and the subscriber's kind of port", async () => {
    using secure = await openTls(replica.tls);
    using usual = await connect(replica.node.port, { timeoutMs: WAIT_MS });
    for (const client of [secure, usual]) {
      await client.command("CLIENT", "SETINFO", "LIB-NAME", "jedis");
      await client.command("SUBSCRIBE", "+switch-master");
    }
    await group.stop(primary.node);
    for (const name of ["main", "main-1"]) {
      const message = (
        from: number,
        to: number,
      ) => ["message", "+switch-master", `${name} 127.0.0.1 ${from} 127.0.0.1 ${to}`];
      assert.deepEqual(plain(await secure.reply()), message(primary.tls, replica.tls));
      assert.deepEqual(plain(await usual.reply()), message(primary.node.port, replica.node.port));
    }
  });
});
