// A node's connection to NATS.
import assert from "node:assert/strict";
import { connectNats, moveConnection } from "../../../src/cluster/nats/connection.ts";
import { NatsErrorLog } from "../../../src/cluster/nats/error_log.ts";
import type { Config } from "../../../src/config/config.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { NatsServers } from "../../support/servers/nats_servers.ts";
import { NodeGroup, untilReply } from "../../support/servers/node_group.ts";

/** Each connection tries the servers in random order. */
const CONNECTIONS = 12;

function connectTo(...servers: NatsServers[]) {
  const config = {
    cluster: servers.flatMap(({ urls }) => urls),
    clusterCredentials: null,
    clusterTlsCaFile: null,
    clusterTlsCertFile: null,
  } as unknown as Config;
  const errors = new NatsErrorLog(() => {});
  return connectNats({ config, errors, readFile: Deno.readFileSync, info() {} });
}

Deno.test("moveConnection() leaves a frozen server with bytes unsent, and does not dial it again", {
  ...needs("nats-server"),
  sanitizeOps: false,
  sanitizeResources: false,
}, async () => {
  await using first = await NatsServers.start();
  await using second = await NatsServers.start();
  const connection = await connectTo(first, second);
  const own = first.urls[0].endsWith(connection.getServer()) ? first : second;
  await own.whileSuspended(async () => {
    for (let i = 0; i < 4; i++) connection.publish("unread", new Uint8Array(4_000_000));
    const events: string[] = [];
    const statuses = connection.status();
    moveConnection(connection, null);
    for await (const { type } of statuses) {
      if (type === "reconnect") break;
      if (type.includes("connect")) events.push(type);
    }
    assert.deepEqual(events, ["disconnect", "reconnecting"]);
  });
  await connection.close();
});

Deno.test("connectNats() later uses a server that was down at the start", {
  ...needs("nats-server"),
  sanitizeOps: false,
  sanitizeResources: false,
}, async () => {
  await using first = await NatsServers.start(), late = new NatsServers();
  const connections = await Promise.all(
    Array.from({ length: CONNECTIONS }, () => connectTo(late, first)),
  );
  await late.launch();
  await first.kill();
  const port = Number(new URL(late.urls[0]).port);
  await until("all have moved", () => connections.every(({ info }) => info?.port === port));
  for (const connection of connections) {
    assert.equal(connection.getServers().length, 2);
    await connection.close();
  }
});

Deno.test("an account need not read NATS's announcements", needs("nats-server"), async () => {
  const user = '{ user: a, password: a, permissions: { subscribe: { deny: "$JS.EVENT.>" } } }';
  const other = `authorization { users: [${user}] }\nno_auth_user: a`;
  await using cluster = await NodeGroup.start({ other });
  const node = await cluster.add();
  const natsLog = (): string => Deno.readTextFileSync(`${cluster.nats.directory}/0.log`);
  await until("NATS denies the subscription", () => /Violation.*LEADER_ELECTED/.test(natsLog()));
  await untilReply(node, /^\+OK$/, "SET", "key", "1");
  assert.doesNotMatch(node.output().stderr, /LEADER_ELECTED/);
});
