// Under the fsync policy `always`, a write is synced even if no reply waits for it.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { EffectRecorder } from "../../../src/persistence/effect_recorder.ts";
import { ReplyGate } from "../../../src/server/reply_gate.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { FSYNC_ALWAYS } from "../../../src/wal/wal_state.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";

/** A worker that counts its own syncs, and its calls to wake the WAL thread. */
class CountingWorker {
  readonly ring = new Ring(createRingMemory(2 ** 22));
  readonly counts = { wakes: 0, syncs: 0 };
  readonly round = Promise.withResolvers<void>();
  readonly gate: ReplyGate;
  readonly client: EngineClient;

  constructor(syncsInPlace: boolean) {
    const { ring, counts, round } = this;
    ring.fsync = FSYNC_ALWAYS;
    ring.wake = () => void counts.wakes++;
    let recorder!: EffectRecorder;
    const path = new EnginePath((store) => {
      recorder = new EffectRecorder(store, ring);
      return recorder;
    });
    const write = (): boolean => {
      if (!syncsInPlace) return false;
      counts.syncs++;
      ring.setSynced(ring.tail);
      return true;
    };
    const inPlace = { write, append: (): void => {} };
    this.gate = new ReplyGate(
      ring,
      () => recorder.published,
      inPlace,
      null,
      undefined,
      () => round.promise,
    );
    recorder.syncScheduler = this.gate;
    this.client = new EngineClient(path.engine);
  }

  /** Runs a write and holds its reply in the same step, as a connection does. */
  writeWithReply(): Promise<boolean> {
    this.gate.begin();
    void this.client.send("SET key value\n");
    return this.gate.until(this.gate.judge(this.client.session)!);
  }
}

Deno.test("each write without a reply wakes the WAL thread, and a read does not", async () => {
  const { client, counts } = new CountingWorker(true);
  await client.pipeline([["CLIENT", "REPLY", "OFF"]]);
  for (const batch of [[["SET", "a", "1"]], [["MULTI"], ["INCR", "a"], ["EXEC"]], [["FLUSHALL"]]]) {
    counts.wakes = 0;
    await client.pipeline(batch);
    await setImmediate();
    await client.pipeline([["GET", "a"]]);
    await setImmediate();
    assert.deepEqual(counts, { wakes: 1, syncs: 0 }, batch.join(" "));
  }
});

Deno.test("a write without a reply shares the sync of the held replies", async () => {
  const worker = new CountingWorker(true);
  const held = worker.writeWithReply();
  await worker.client.send("CLIENT REPLY SKIP\nSET a 1\n");
  worker.round.resolve();
  await held;
  assert.deepEqual(worker.counts, { wakes: 0, syncs: 1 });
});

Deno.test("a write without a reply wakes the WAL thread if another worker's sync misses it", async () => {
  const worker = new CountingWorker(false);
  const held = worker.writeWithReply();
  const { tail } = worker.ring;
  await worker.client.send("CLIENT REPLY SKIP\nSET a 1\n");
  worker.ring.setSynced(tail);
  worker.round.resolve();
  await held;
  assert.deepEqual(worker.counts, { wakes: 1, syncs: 0 });
});
