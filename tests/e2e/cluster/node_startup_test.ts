// suite: long
// What the clients of a node see before it is ready.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { freePort } from "../../support/servers/free_port.ts";
import { NodeGroup } from "../../support/servers/node_group.ts";

Deno.test(
  "a starting node answers -LOADING and keeps the connection",
  needs("nats-server"),
  async () => {
    await using group = await NodeGroup.start();
    const port = freePort();
    const starting = group.add("--port", String(port));
    try {
      using client = await group.nats.whileSuspended(async () => {
        const early = await until("it listens", () => connect(port).catch(() => null));
        assert.match(String(plain(await early.command("PING"))), /LOADING/);
        return early;
      });
      await starting;
      assert.match(String(plain(await client.command("PING"))), /PONG/);
    } finally {
      await starting;
    }
    assert.doesNotMatch(group.output, /the WAL failed/);
  },
);
