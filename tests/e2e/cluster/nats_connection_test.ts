// A node's connection to NATS.
import assert from "node:assert/strict";
import { connectNats } from "../../../src/cluster/nats/connection.ts";
import { NatsErrorLog } from "../../../src/cluster/nats/error_log.ts";
import type { Config } from "../../../src/config/config.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { NatsServers } from "../../support/servers/nats_servers.ts";

/** Each connection tries the servers in random order. */
const CONNECTIONS = 12;

Deno.test("connectNats() later uses a server that was down at the start", {
  ...needs("nats-server"),
  sanitizeOps: false,
  sanitizeResources: false,
}, async () => {
  await using first = await NatsServers.start(), late = new NatsServers();
  const config = {
    cluster: [...late.urls, ...first.urls],
    clusterCredentials: null,
    clusterTlsCaFile: null,
    clusterTlsCertFile: null,
  } as unknown as Config;
  const options = {
    config,
    errors: new NatsErrorLog(() => {}),
    readFile: Deno.readFileSync,
    info() {},
  };
  const connections = await Promise.all(
    Array.from({ length: CONNECTIONS }, () => connectNats(options)),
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
