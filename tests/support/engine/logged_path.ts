// A worker's request path with a WAL on an in-memory disk.
import {
  FSYNC_NEVER,
  REQUEST_ROTATE,
  REQUEST_SYNC,
  ROLE_WAL_THREAD,
} from "../../../src/wal/wal_state.ts";
import { LogWriter } from "../../../src/wal/writer/log_writer.ts";
import { createRingMemory, Ring } from "../../../src/wal/ring.ts";
import { WriterLoop } from "../../../src/wal/writer/writer_loop.ts";
import { EffectRecorder } from "../../../src/persistence/effect_recorder.ts";
import { StoreParts } from "../../../src/persistence/ring_parts.ts";
import type { Disk } from "../../../src/wal/disk/disk_interface.ts";
import { ByteDisk } from "../faults/byte_disk.ts";
import { EnginePath, type PathOptions } from "./engine_path.ts";
import { SERVER_ID } from "./log_maker.ts";
import { StoreAccess } from "../store/store_access.ts";
import { stateOf } from "../store/store_state.ts";
import type { SharedClusterState } from "../../../src/process/shared_cluster_state.ts";
import { SnapshotManager } from "../../../src/persistence/snapshot_manager.ts";

const NO_WAITING = { gather: () => {}, rest: () => {}, sleep: () => {} };

export class LoggedPath<WalDisk extends Disk = ByteDisk> {
  readonly path: EnginePath;
  readonly #ring: Ring;
  #recorder!: EffectRecorder;
  readonly #loop: WriterLoop;

  constructor(
    flags: readonly string[],
    ringBytes: number,
    readonly disk = new ByteDisk() as Disk as WalDisk,
    cluster: SharedClusterState | null = null,
    options: PathOptions = {},
  ) {
    const ring = this.#ring = new Ring(createRingMemory(ringBytes));
    ring.fsync = FSYNC_NEVER;
    this.path = new EnginePath((store) => this.#recorder = new EffectRecorder(store, ring), flags, {
      ...options,
      cluster,
    });
    const parts = new StoreParts(this.path.engine.store), firstSequence = 1;
    const writer = new LogWriter({ disk, ring, parts, serverId: SERVER_ID, firstSequence });
    ring.waitForRole(ROLE_WAL_THREAD);
    writer.open();
    ring.releaseRole();
    const nowMs = (): number => 0;
    const log = (): void => {};
    this.#loop = new WriterLoop({ ring, writer, waiting: NO_WAITING, nowMs, log });
  }

  /** Returns a recorder for another thread. */
  createRecorder(): EffectRecorder {
    return new EffectRecorder(this.path.engine.store, this.#ring);
  }

  /** Writes the ring's contents to the WAL. */
  write(): void {
    this.#loop.step();
  }

  sync(): void {
    const asked = this.#ring.request(REQUEST_SYNC);
    this.#loop.step();
    if (!this.#ring.isDone(REQUEST_SYNC, asked)) throw new Error("the log was not synced");
  }

  /** Replaces the WAL with a snapshot, as the server does. `pause` runs whenever no lock is held. */
  compact(pause: () => void = () => {}): void {
    const ring = this.#ring;
    const { store, services: { settings } } = this.path.engine;
    const ask = (kind: number): boolean => {
      const ticket = ring.request(kind);
      this.#loop.step();
      return ring.isDone(kind, ticket);
    };
    const log = {
      rotate: () => ask(REQUEST_ROTATE),
      sync: () => ask(REQUEST_SYNC),
      failures: 0,
      reason: "",
      get segmentFirst() {
        return ring.number("segmentFirst");
      },
    };
    const table = () => settings.databaseTable();
    const options = { disk: this.disk, store, log, serverId: SERVER_ID, table, pause };
    const manager = new SnapshotManager({ ...options, onDurable: () => {} });
    const problem = manager.snapshot(0, (restarts) => restarts === 0);
    if (problem !== null) throw new Error(problem);
  }

  /** Simulates a disk failure. The ring's present and future contents are discarded. */
  fail(reason: string): void {
    this.#ring.failInPlace(reason);
    this.#loop.step();
  }

  /** Rejects writes with `error` until `resume()`, as on a replica. */
  suspend(error: string): void {
    this.#ring.setFailed(error);
  }

  resume(): void {
    this.#ring.setWorking();
  }

  /** Takes all but `freeBytes` of the ring, as other workers might, until the result is called. */
  fillRing(freeBytes: number): () => void {
    this.write();
    this.#recorder.close();
    const ring = this.#ring, units = ring.capacityUnits - (ring.waitingBytes + freeBytes) / 8;
    if (!ring.takeCredit(units)) throw new Error("the ring's credit is not as computed");
    return () => ring.returnCredit(units);
  }

  /** The size of the frames written so far. */
  get writtenBytes(): number {
    return this.#ring.number("bytes");
  }

  get recordCount(): number {
    return this.#recorder.published;
  }

  get state(): string {
    return stateOf(new StoreAccess(this.path.memory), null);
  }
}
