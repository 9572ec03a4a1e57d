// Bounds the replication log: the primary saves a snapshot and trims the records that it covers.
//
// Writers wait before the log reaches a known storage limit. A NATS server does not always report
// its limit, so they also wait before the log reaches several times the size of the data. They wait
// only while a snapshot can help. If a snapshot does not fit or keeps failing, writes that add data
// are rejected, which is called a shortage. Deletions are rejected once they have used their share
// of the log too. The rest is reserved for mandates and FLUSHALL.
import { CLUSTER_COMPACT_BYTES_MIN, CLUSTER_COMPACT_RECORDS_MIN, DOWN_MS } from "../limits.ts";
import type { BatchSender } from "./batch_sender.ts";
import type { Catalog } from "./catalog.ts";
import type { LogAge } from "./log_age.ts";
import { type GivesWay, StorageFull, type StorageUsage } from "./migration/group_snapshots.ts";
import { NOT_PRIMARY, type SlotManager } from "./migration/slot_manager.ts";
import type { NodeOptions } from "./node_options.ts";
import type { CommittedRecord } from "./replication/batch.ts";
import type { GroupMember } from "./replication/group_member.ts";
import type { Heartbeats } from "./replication/heartbeats.ts";
import { containsRecord } from "./replication/log_history.ts";
import { sleep } from "../runtime/sleep.ts";
import {
  type DataBounds,
  dataBoundsOf,
  growthPerLogByte,
  snapshotBytesMax,
} from "../wal/disk/data_bounds.ts";
import { commitRenames } from "./rename_barrier.ts";
import { StorageWarnings } from "./storage_warnings.ts";

/**
 * The longest that trimming the replication log waits for replicas that have not read its records.
 */
const TRIM_DELAY_MS_MAX = 5000;
/**
 * The fixed cost of replaying a record, expressed as the bytes that could be replayed in that time.
 */
const RECORD_REPLAY_BYTES = 2048;
/** The pause after a snapshot of the group could not be stored. */
const SNAPSHOT_RETRY_MS = 30_000;

/** What JetStream stores with each record: subject, headers and checksum. */
const RECORD_OVERHEAD_BYTES = 160;
/** The fractions of the log's size limit up to which writes, and deletions, are accepted. */
const WRITABLE_SHARE = 0.75;
const DELETABLE_SHARE = 0.9;
const USAGE_POLL_MS = 5000;
/** The minimum interval between snapshots, except those triggered by the log's growth. */
const SNAPSHOT_INTERVAL_MS_MIN = 1000;
/** While a node is loading, the log may grow this many times larger before a snapshot is due. */
const LOADING_FACTOR = 2;
/** Writers wait for a snapshot while the log is this many times larger than the data. */
const OUTGROWN_FACTOR = 4;
/** A routine snapshot gives way to clients while writers keep this share of their space in the log. */
const UNHURRIED_SHARE = 2 / 3;
const POLL_MS = 2;
/** A failed snapshot is retried early once the data has shrunk to this fraction of its size. */
const SHRUNK_SHARE = 0.8;
/**
 * During a shortage, a deletion waits this long for space. Then all deletions are rejected for
 * EXHAUSTED_MS.
 */
const DELETION_WAIT_MS = 500;
const EXHAUSTED_MS = 5000;
/** A wait for space is over if no writer has reported it for this long. */
const WAIT_OVER_MS = 1000;

/**
 * Nobody waits for a routine snapshot, which only shortens the log, or for an optional one, which
 * only removes old changes from it.
 */
type Need = "awaited" | "routine" | "optional";

export interface CompactorOptions extends
  Pick<
    NodeOptions,
    "snapshots" | "tables" | "ring" | "log" | "usage" | "store" | "settings" | "serverLog" | "clock"
  > {
  readonly age: LogAge;
  readonly member: GroupMember;
  readonly sender: BatchSender;
  readonly heartbeats: Heartbeats;
  readonly slots: SlotManager;
  readonly catalog: Catalog;
  /** Called when a shortage begins. It must stop the writes that add data before it returns. */
  onShortage(): void;
}

export class LogCompactor {
  /** Why writes that add data are rejected, or null. */
  shortage: string | null = null;

  readonly #warnings: StorageWarnings;
  readonly #options: CompactorOptions;
  /** The usage at the last poll, plus the batches committed since. */
  #usage: StorageUsage = {
    logBytes: 0,
    logRecords: 0,
    logBytesMax: Infinity,
    freeBytes: Infinity,
    snapshotsFreeBytes: Infinity,
  };
  /** The bytes by which the log may grow before writers wait. */
  #roomBytes: number = Infinity;
  #snapshotBytes = 0;
  /** The log sequence of the last snapshot since this node became primary, or -1. */
  #snapshotSequence = -1;
  #failures = 0;
  /** Why a snapshot last failed, and the store's size at that time. */
  #failure = "";
  #failedAtBytes = 0;
  /** The last queued task. Tasks run one at a time. */
  #lastTask: Promise<unknown> = Promise.resolve();
  #pendingTasks = 0;
  #pollAtMs = 0;
  #hasPolled = false;
  #retryAtMs = 0;
  #finishedAtMs = -Infinity;
  /** Whether a writer was waiting for space when the last snapshot started. */
  #wasSpaceMissing = false;
  /** Whether a writer has run out of space since `#checkSnapshotDue()` last checked. */
  #isSpaceMissing = false;
  /** When writers first and last ran out of space in the current wait. */
  #waitingSinceMs = Infinity;
  #missedAtMs = -Infinity;
  #exhaustedUntilMs = -Infinity;

  constructor(options: CompactorOptions) {
    this.#options = options;
    this.#warnings = new StorageWarnings(options);
  }

  /** Whether the log has no space even for deletions. Only meaningful during a shortage. */
  get isExhausted(): boolean {
    return performance.now() < this.#exhaustedUntilMs;
  }

  /** Finishes any cleanup and trimming that the previous primary left undone. */
  becomePrimary(): void {
    const { snapshots, tables, sender, age } = this.#options;
    this.shortage = null;
    this.#snapshotSequence = -1;
    this.#failures = this.#retryAtMs = 0;
    this.#runInBackground("clean up JetStream", async () => {
      const latest = await snapshots.latest(), position = latest?.records?.at(-1);
      this.#snapshotBytes = latest?.bytes ?? 0;
      if (position !== undefined) age.cover(position.sequence);
      await snapshots.cleanUp({ keepsRenewals: true, confirm: () => sender.flush() });
      await tables.removeRemains();
      if (position !== undefined) await this.#trim(position);
      await this.#pollUsage();
    });
  }

  /** Counts a batch that this node has committed. */
  addBatch(length: number): void {
    const { logBytes, logRecords, logBytesMax, freeBytes, snapshotsFreeBytes } = this.#usage;
    const bytes = length + RECORD_OVERHEAD_BYTES;
    this.#usage = {
      logBytes: logBytes + bytes,
      logRecords: logRecords + 1,
      logBytesMax,
      freeBytes: freeBytes - bytes,
      snapshotsFreeBytes,
    };
    this.#options.ring.addNumber("bytes", bytes);
    this.#limitWriters();
  }

  /** Call several times a second on the primary. */
  tick(): void {
    const nowMs = performance.now();
    this.#limitWaiting(nowMs);
    if (this.#pendingTasks > 0) return;
    if (this.#hasPolled) {
      const nextBytes = this.#nextSnapshotBytes(dataBoundsOf(this.#options.store));
      this.#warnings.check(this.#usage, this.#snapshotBytes, nextBytes);
    }
    const hasShrunk = this.#options.store.uncompressedBytes() < this.#failedAtBytes * SHRUNK_SHARE;
    const need = nowMs >= this.#retryAtMs || hasShrunk ? this.#checkSnapshotDue(nowMs) : null;
    if (need !== null) {
      this.#runInBackground("save a snapshot of the shard group", () => this.#compact(need));
    } else if (nowMs >= this.#pollAtMs) {
      this.#runInBackground("read the storage usage", () => this.#pollUsage());
    }
  }

  /** Saves a snapshot and trims the log. Returns an error message, or null. */
  compact(): Promise<string | null> {
    return this.#enqueue(() => this.#compact("awaited"));
  }

  /**
   * Deletes the remains of interrupted uploads. Used when the log is full, so it skips the usual
   * append that confirms this node as primary.
   */
  async freeSpace(): Promise<void> {
    const { snapshots, tables } = this.#options;
    await tables.removeRemains();
    await snapshots.cleanUp({ keepsRenewals: true, confirm: () => Promise.resolve(true) });
  }

  /** Returns what the known limits leave beside the log and two snapshots of the present data. */
  async roomForTables(): Promise<number> {
    const { usage, snapshots, store } = this.#options;
    const [{ logBytes, freeBytes, snapshotsFreeBytes }, latest] = await Promise.all([
      usage(),
      snapshots.latest(),
    ]);
    const lastBytes = latest?.bytes ?? 0;
    const nextBytes = snapshotBytesMax(dataBoundsOf(store), lastBytes + logBytes);
    const logRoomBytes = Math.max(0, Math.max(2 * CLUSTER_COMPACT_BYTES_MIN, nextBytes) - logBytes);
    return Math.min(snapshotsFreeBytes, freeBytes - logRoomBytes) -
      Math.max(nextBytes, 2 * nextBytes - lastBytes);
  }

  /** Deletes the log, and all snapshots and tables. The data is only in memory until the next snapshot. */
  async discardStorage(): Promise<void> {
    const { snapshots, member } = this.#options;
    await this.#trim(member.last);
    await snapshots.deleteAll();
    this.#retryAtMs = 0;
    this.#setShortage(this.shortage ?? "the shard group's data has no snapshot yet");
  }

  /** Rejects the writers that wait for space once no snapshot is likely to free any. */
  #limitWaiting(nowMs: number): void {
    if (this.#options.ring.takeMissingSpace() === 0) return;
    if (nowMs - this.#missedAtMs > WAIT_OVER_MS) this.#waitingSinceMs = nowMs;
    this.#missedAtMs = nowMs;
    this.#isSpaceMissing = true;
    const waitedMs = nowMs - this.#waitingSinceMs;
    if (this.shortage !== null) {
      if (waitedMs >= DELETION_WAIT_MS) this.#exhaustedUntilMs = nowMs + EXHAUSTED_MS;
    } else if (this.#failures > 0 && waitedMs >= DOWN_MS) {
      this.#setShortage(`cannot save a snapshot: ${this.#failure}`);
    }
  }

  #checkSnapshotDue(nowMs: number): Need | null {
    const { ring, heartbeats } = this.#options, { logBytes, logRecords } = this.#usage;
    const peers = heartbeats.peers(nowMs);
    if (logBytes > Math.max(this.#freeLogBytes(WRITABLE_SHARE), ring.capacityBytes >> 3)) {
      return "awaited";
    }
    if (nowMs - this.#finishedAtMs >= SNAPSHOT_INTERVAL_MS_MIN) {
      const isRequested = peers.some(({ needsSnapshotAfter = -Infinity }) =>
        needsSnapshotAfter >= this.#snapshotSequence
      );
      if (isRequested || this.shortage !== null) return "awaited";
      const isMissing = this.#isSpaceMissing;
      this.#isSpaceMissing = false;
      // A write that still does not fit the trimmed log never will.
      if (isMissing && this.#wasSpaceMissing && logBytes < ring.capacityBytes >> 3) {
        this.#setShortage("the storage limit leaves no space for a write");
        this.#wasSpaceMissing = false;
        this.#finishedAtMs = nowMs;
        return null;
      }
      this.#wasSpaceMissing = isMissing;
      if (isMissing) return "awaited";
    }
    const factor = peers.some(({ role }) => role === "loading") ? LOADING_FACTOR : 1;
    const recordsMin = this.#snapshotBytes / RECORD_REPLAY_BYTES;
    const hasGrown = logBytes + ring.patchReplayBytes >=
        factor * Math.max(CLUSTER_COMPACT_BYTES_MIN, this.#snapshotBytes) ||
      logRecords >= factor * Math.max(CLUSTER_COMPACT_RECORDS_MIN, recordsMin);
    if (hasGrown) return "routine";
    return this.#options.age.rule.isDue && this.#fitsSnapshot() ? "optional" : null;
  }

  /** Whether the known limits leave space for the next snapshot beside the last one. */
  #fitsSnapshot(): boolean {
    const bytes = this.#nextSnapshotBytes(dataBoundsOf(this.#options.store));
    return this.#hasPolled && this.#freeLogBytes(WRITABLE_SHARE) > 0 &&
      bytes <= this.#usage.snapshotsFreeBytes;
  }

  /**
   * Returns the bytes by which the log may grow within `share` of its limit. For WRITABLE_SHARE,
   * that leaves space for the next snapshot.
   */
  #freeLogBytes(share: number): number {
    const { logBytes, logBytesMax, freeBytes } = this.#usage;
    const logFreeBytes = logBytesMax * share - logBytes;
    if (share === DELETABLE_SHARE) return Math.min(logFreeBytes, freeBytes * share);
    // Each byte written to the log may also enlarge that snapshot.
    const data = dataBoundsOf(this.#options.store);
    const spareBytes = freeBytes - this.#nextSnapshotBytes(data);
    return Math.min(logFreeBytes, spareBytes / (1 + growthPerLogByte(data)) * share);
  }

  #nextSnapshotBytes(data: DataBounds): number {
    return snapshotBytesMax(data, this.#snapshotBytes + this.#usage.logBytes);
  }

  async #pollUsage(): Promise<void> {
    this.#pollAtMs = performance.now() + USAGE_POLL_MS;
    this.#usage = await this.#options.usage();
    this.#hasPolled = true;
    this.#limitWriters();
  }

  #limitWriters(): void {
    const { ring, store } = this.#options, { logBytes } = this.#usage;
    let room = this.#freeLogBytes(this.shortage === null ? WRITABLE_SHARE : DELETABLE_SHARE);
    // Waiting helps only if a snapshot is due and likely to succeed.
    if (logBytes >= CLUSTER_COMPACT_BYTES_MIN && this.#failures === 0) {
      const dataBytes = Math.max(store.uncompressedBytes(), this.#snapshotBytes);
      const bytesMax = Math.max(2 * CLUSTER_COMPACT_BYTES_MIN, OUTGROWN_FACTOR * dataBytes);
      room = Math.min(room, bytesMax - logBytes);
    }
    this.#roomBytes = room;
    ring.setSpace(Math.min(Number.MAX_SAFE_INTEGER, ring.number("bytes") + room));
  }

  #compact(need: Need): Promise<void> {
    const roomBytesMin = UNHURRIED_SHARE * this.#roomBytes;
    const givesWay = (): boolean =>
      need !== "awaited" && this.#pendingTasks === 1 && this.#roomBytes >= roomBytesMin;
    const openGate = this.#options.store.renameGate.close();
    return this.#saveAndTrim(need, openGate, givesWay).finally(openGate);
  }

  async #saveAndTrim(need: Need, onScanned: () => void, givesWay: GivesWay): Promise<void> {
    const { snapshots, member, sender, slots, catalog, store, ring, age, clock } = this.#options;
    const beganAtMs = clock.readWallMs();
    const isPrimary = () => member.role === "primary";
    if (!isPrimary() || !await commitRenames(store, sender)) throw new Error(NOT_PRIMARY);
    ring.resetPatched();
    // Replay cannot start in the middle of a WAL record.
    while (isPrimary() && sender.isMidRecord) await sleep(POLL_MS);
    if (!isPrimary()) throw new Error(NOT_PRIMARY);
    const { records, last } = member, { entries } = slots;
    for (const record of catalog.encode(catalog.contents)) void sender.append(record);
    try {
      const bytes = await snapshots.save(crypto.randomUUID(), async () => {
        onScanned();
        // The scan may have seen changes that are not committed yet.
        const isCommitted = await sender.flush() && member.last.epoch.id === last.epoch.id;
        return isCommitted ? { records, coveredBy: member.last.sequence, slots: entries } : null;
      }, givesWay);
      if (bytes === null) throw new Error(NOT_PRIMARY);
      this.#snapshotBytes = bytes;
      this.#snapshotSequence = last.sequence;
      await this.#waitForReplicas(last.sequence);
      await this.#trim(last);
      age.cover(last.sequence, beganAtMs);
      age.rule.rest(clock.readWallMs() - beganAtMs, false);
      this.#setShortage(null);
      this.#failures = this.#retryAtMs = 0;
      await snapshots.cleanUp({ keepsRenewals: false, confirm: () => sender.flush() });
    } catch (error) {
      age.rule.rest(clock.readWallMs() - beganAtMs, true);
      // The log has space, so writes need not depend on an optional snapshot.
      if (need === "optional") throw error;
      if (error instanceof StorageFull) this.#setShortage(error.message);
      this.#failure = (error as Error).message;
      this.#failedAtBytes = this.#options.store.uncompressedBytes();
      this.#retryAtMs = performance.now() +
        Math.min(SNAPSHOT_RETRY_MS, SNAPSHOT_INTERVAL_MS_MIN * 2 ** this.#failures++);
      throw error;
    } finally {
      this.#finishedAtMs = performance.now();
      await this.#pollUsage();
      // Forget waits from before the snapshot. A writer that still waits will report again.
      this.#options.ring.takeMissingSpace();
      this.#isSpaceMissing = false;
    }
  }

  /**
   * Waits a limited time for the replicas to reach `sequence`. A replica that is behind the trim
   * point would have to reload.
   */
  async #waitForReplicas(sequence: number): Promise<void> {
    const { heartbeats } = this.#options, endMs = performance.now() + TRIM_DELAY_MS_MAX;
    const isBehind = () =>
      heartbeats.members.alive(performance.now()).some(({ role, last, isAhead }) =>
        role === "replica" && isAhead !== true && last.sequence < sequence
      );
    heartbeats.poll();
    while (isBehind() && performance.now() < endMs) await sleep(POLL_MS);
  }

  /**
   * Trims the log before `position`, but only if the log still has that record, because a recreated
   * log reuses sequence numbers.
   */
  async #trim(position: CommittedRecord): Promise<void> {
    const { log } = this.#options, logInfo = await log.inspect(position.sequence);
    if (logInfo === null) throw new Error("the replication log does not answer");
    if (logInfo.first < position.sequence && containsRecord(position, logInfo)) {
      await log.trim(position.sequence);
    }
  }

  #setShortage(reason: string | null): void {
    const { serverLog, onShortage } = this.#options,
      isSame = (reason === null) === (this.shortage === null);
    this.shortage = reason;
    if (isSame) return;
    this.#missedAtMs = this.#exhaustedUntilMs = -Infinity;
    // Stop writes before raising the limit, or they would use the space reserved for deletions.
    if (reason !== null) onShortage();
    else serverLog("info", "JetStream has space again: writes are accepted");
    this.#limitWriters();
  }

  #runInBackground(action: string, task: () => Promise<void>): void {
    void this.#enqueue(task).then((error) => {
      if (error !== null) this.#options.serverLog("warning", `cannot ${action}: ${error}`);
    });
  }

  #enqueue(task: () => Promise<void>): Promise<string | null> {
    this.#pendingTasks++;
    return this.#lastTask = this.#lastTask.then(task).then(
      () => null,
      ({ message }: Error) => message,
    )
      .finally(() => this.#pendingTasks--);
  }
}
