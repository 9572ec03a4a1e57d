// suite: long
// A node whose NATS server freezes: it moves, keeps working, and reports the missing copy.
import assert from "node:assert/strict";
import { ClusterProcesses, PORTS } from "../../../tools/cluster/cluster_processes.ts";
import { ChaosCluster } from "../../chaos/chaos_cluster.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { freePortBase } from "../../support/servers/free_port.ts";
import { untilReply } from "../../support/servers/node_group.ts";
import { runHere } from "../../support/servers/tool_run.ts";

Deno.test("a frozen NATS server does not count as a copy until it returns", {
  ...needs("nats-server"),
  sanitizeOps: false,
  sanitizeResources: false,
}, async () => {
  const port = freePortBase(PORTS);
  const processes = new ClusterProcesses("nats-server", port);
  const cluster = new ChaosCluster(processes, { portBase: port, groups: 1, nodes: 1 });
  const get = (path: string) => fetch(`http://127.0.0.1:${port + 100}/${path}`);
  const untilCopies = (count: number) =>
    until(
      `${count} copies are reported`,
      async () =>
        (await (await get("metrics")).text()).includes(`\nmayfly_cluster_log_copies ${count}\n`),
    );
  try {
    await cluster.start();
    await cluster.findPrimary(1);
    await untilCopies(3);
    const server = cluster.natsServer(cluster.logOf(port));
    server.signal("SIGSTOP");
    await untilCopies(2);
    await untilReply({ port }, /^\+OK$/, "SET", "key", "1");
    assert.equal((await get("readyz")).status, 200);
    const { stdout } = await runHere("cluster", "status", "--port", `${port}`);
    assert.match(stdout, /durability at risk: .*only 2 of 3 copies in JetStream are current/);
    assert.match(Deno.readTextFileSync(cluster.node(port).log), /WARN.*only 2 of 3 copies/);
    server.signal("SIGCONT");
    await untilCopies(3);
  } finally {
    cluster.close();
    for (const process of processes.all.values()) process.signal("SIGKILL");
    await processes.stop();
  }
});
