// suite: long
// Renames and patches in a cluster: on replicas, and amid snapshots, backups and slot migrations.
import assert from "node:assert/strict";
import { connect } from "../../support/clients/resp_client.ts";
import { publish, publishedVersion } from "../../support/data/publisher.ts";
import { needs } from "../../support/needs.ts";
import { ask, fill, NodeGroup, untilReply, WAIT_MS } from "../../support/servers/node_group.ts";
import type { RunningServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

async function versionOn({ port }: RunningServer): Promise<number> {
  using client = await connect(port, { timeoutMs: WAIT_MS });
  await client.command("READONLY");
  return await publishedVersion(client);
}

Deno.test(
  "a key that is republished all the time is whole in every copy of a shard group",
  needs("nats-server"),
  async () => {
    await using group = await NodeGroup.start();
    const [primary, replica] = await group.addPair();
    const second = await group.primary([await group.add("--cluster-group", "2")]);
    using client = await connect(primary.port, { timeoutMs: WAIT_MS });
    let version = 0;
    const publishDuring = async (work: Promise<unknown>): Promise<void> => {
      let isDone = false;
      const done = work.finally(() => {
        isDone = true;
      });
      do {
        await publish(client, version + 1);
        version++;
      } while (!isDone);
      await done;
    };
    await fill(primary, "filler", 50_000);
    await publishDuring(Promise.resolve());
    await publishDuring(ask(primary, "SAVE"));
    const backup = `${group.nats.directory}/backup`;
    await publishDuring(runHere("cluster", "backup", backup, "--port", String(primary.port)));
    const restored = await group.primary([
      await group.add("--cluster-name", "restored", "--data-dir", `${backup}/group-1`),
    ]);
    assert.ok(await versionOn(restored) >= 2);

    const late = await group.add();
    await untilReply(primary, /^2$/, "WAIT", "2", "1000");
    assert.equal(await client.command("WAIT", "2", String(WAIT_MS)), 2);
    assert.deepEqual([await versionOn(replica), await versionOn(late)], [version, version]);

    await untilReply(primary, /^\+OK/, "CLUSTER", "GIVE", "2", "0-16383");
    await assert.rejects(publishDuring(new Promise(() => {})), /MOVED|EXECABORT/);
    await untilReply(second, /group,2,slots,0-16383/, "CLUSTER", "GROUPS");
    assert.equal(await versionOn(second), version);
  },
);
