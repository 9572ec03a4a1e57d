// Stream names, subjects and manifest fields are stored data: running clusters depend on them.
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { openGroupStreams } from "../../src/cluster/nats/group_streams.ts";
import { requestApi } from "../../src/cluster/nats/jetstream_api.ts";
import { NO_RECORD } from "../../src/cluster/replication/batch.ts";
import type { Config } from "../../src/config/config.ts";
import { NatsServers } from "../support/nats_servers.ts";
import { needs } from "../support/needs.ts";
import { SimulatedDisk } from "../support/simulated_disk.ts";

Deno.test("a shard group's log and snapshots keep their JetStream names", {
  ...needs("nats-server"),
}, async () => {
  const servers = await NatsServers.start();
  const connection = await connect({ servers: [...servers.urls] });
  const stored = async (stream: string, subject: string) => {
    const { message } = await requestApi<{ message?: { data: string } }>(
      connection,
      `STREAM.MSG.GET.${stream}`,
      { last_by_subj: subject },
    );
    assert.ok(message !== undefined, `${stream} has no message on ${subject}`);
    return atob(message.data);
  };
  try {
    const config = { clusterName: "c", clusterGroup: 2 } as Config;
    const { log, snapshotStoreOf } = await openGroupStreams(connection, config, () => {});
    const bytes = new TextEncoder().encode("abc"), file = new SimulatedDisk().create("file");
    await log.append(0, bytes);
    assert.equal(await stored("MAYFLY_c_2", "mayfly.c.2.log"), "abc");

    file.write(bytes, 0);
    await snapshotStoreOf(2).upload(file, {
      id: "x",
      name: "n",
      records: [NO_RECORD],
      coveredBy: 4,
    });
    assert.equal(await stored("MAYFLY_c_2_SNAPSHOTS", "mayfly.c.2.snapshot.piece.x"), "abc");
    const manifest = await stored("MAYFLY_c_2_SNAPSHOTS", "mayfly.c.2.snapshot.note.latest");
    assert.deepEqual(JSON.parse(manifest), {
      id: "x",
      name: "n",
      records: [{ sequence: 0, epoch: { number: 0, id: "0n" }, number: 0 }],
      coveredBy: 4,
      first: 1,
      pieces: 1,
      bytes: 3,
      checksum: 0x352441c2,
    });
    assert.equal((await snapshotStoreOf(2).find())?.id, "x");
  } finally {
    await connection.close();
    await servers.stop();
  }
});
