// Stream names, subjects and manifest fields are stored data: running clusters depend on them.
import assert from "node:assert/strict";
import { NO_RECORD } from "../../../src/cluster/replication/batch.ts";
import { Backoff } from "../../../src/runtime/backoff.ts";
import { countCalls } from "../../support/call_counts.ts";
import { appendAfter, NatsServers, openStreams } from "../../support/servers/nats_servers.ts";
import { needs } from "../../support/needs.ts";
import { SimulatedDisk } from "../../support/faults/simulated_disk.ts";

Deno.test("a shard group's log and snapshots keep their JetStream names", {
  ...needs("nats-server"),
}, async () => {
  await using servers = await NatsServers.start();
  await using streams = await openStreams(servers.urls[0], "c", 2);
  const { log, snapshots, manager } = streams;
  const stored = async (stream: string, subject: string) =>
    (await manager.streams.getMessage(stream, { last_by_subj: subject }))?.string() ?? "";
  const bytes = new TextEncoder().encode("abc"), file = new SimulatedDisk().create("file");
  await appendAfter(log, 0, bytes);
  assert.equal(await stored("MAYFLY_c_2", "mayfly.c.2.log"), "abc");

  file.write(bytes, 0);
  await snapshots.upload(file, {
    id: "x",
    name: "n",
    records: [NO_RECORD],
    coveredBy: 4,
  }, 0);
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
  assert.equal((await snapshots.find())?.id, "x");
});

Deno.test("a snapshot of many chunks gives way while it is stored, and comes back whole", {
  ...needs("nats-server"),
}, async () => {
  await using servers = await NatsServers.start();
  await using streams = await openStreams(servers.urls[0], "c", 1);
  const disk = new SimulatedDisk();
  const bytes = new Uint8Array(5_000_000).map((_, i) => i % 251);
  const file = disk.create("file");
  file.write(bytes, 0);
  const restCountOf = (id: string, givesWay: boolean): Promise<number> =>
    countCalls(Backoff.prototype, "restAfter", async () => {
      const fields = { id, name: "n", records: [NO_RECORD], coveredBy: 4 };
      await streams.snapshots.upload(
        file,
        fields,
        await streams.snapshots.version(),
        () => givesWay,
      );
    });
  assert.equal(await restCountOf("awaited", false), 0);
  assert.equal(await restCountOf("routine", true), 3);
  const manifest = (await streams.snapshots.find())!;
  assert.equal(manifest.pieces, 20);
  const copy = disk.create("copy");
  await streams.snapshots.download(manifest, copy);
  const copied = new Uint8Array(copy.sizeBytes());
  copy.read(copied, 0);
  assert.deepEqual(copied, bytes);
});
