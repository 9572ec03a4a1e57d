// Bounds the replication log: the primary saves a snapshot and trims the records that it covers.
import {
  COMPACT_BYTES_MIN,
  NODE_TICK_MS,
  RECORD_REPLAY_BYTES,
  SNAPSHOT_RETRY_MS,
} from "../limits.ts";
import type { BatchSender } from "./batch_sender.ts";
import type { SlotManager } from "./migration/slot_manager.ts";
import type { NodeOptions } from "./node_options.ts";
import type { GroupMember } from "./replication/group_member.ts";
import { sleep } from "./replication/sleep.ts";

export interface CompactorOptions extends Pick<NodeOptions, "snapshots" | "ring" | "log" | "say"> {
  readonly member: GroupMember;
  readonly sender: BatchSender;
  readonly slots: SlotManager;
}

export class LogCompactor {
  readonly #options: CompactorOptions;
  #bytesSinceSnapshot = 0;
  #snapshotBytes = 0;
  #isRunning = false;
  #retryAtMs = -Infinity;

  constructor(options: CompactorOptions) {
    this.#options = options;
  }

  /** Counts a committed batch. */
  addBatch(bytes: number): void {
    this.#bytesSinceSnapshot += bytes + RECORD_REPLAY_BYTES;
  }

  /** Compacts once the log has grown by the size of the last snapshot. */
  async compactIfDue(): Promise<void> {
    if (this.#bytesSinceSnapshot < Math.max(COMPACT_BYTES_MIN, this.#snapshotBytes)) return;
    if (this.#isRunning || performance.now() < this.#retryAtMs) return;
    const error = await this.compact();
    if (error === null) return;
    this.#retryAtMs = performance.now() + SNAPSHOT_RETRY_MS;
    this.#options.say("warning", `cannot save a snapshot of the shard group: ${error}`);
  }

  /** Saves a snapshot and trims the log. Returns an error message, or null. */
  async compact(): Promise<string | null> {
    const { snapshots, ring, log, member, sender, slots } = this.#options;
    if (this.#isRunning) return "another snapshot is being made";
    const isPrimary = () => member.role === "primary";
    if (!isPrimary()) return "this node does not lead its group: ask the primary";
    this.#isRunning = true;
    try {
      // Replay cannot start in the middle of a WAL record.
      while (sender.isMidRecord) await sleep(NODE_TICK_MS);
      const { records } = member, { entries } = slots, bytesBefore = this.#bytesSinceSnapshot;
      const bytes = await snapshots.save(crypto.randomUUID(), async () => {
        // The scan may have seen changes that are not committed yet.
        const { tail } = ring;
        while (isPrimary() && !ring.isSynced(tail)) await sleep(NODE_TICK_MS);
        return isPrimary() ? { records, coveredBy: member.last.sequence, slots: entries } : null;
      });
      if (bytes === null) return "this node does not lead its group any more";
      this.#snapshotBytes = bytes;
      this.#bytesSinceSnapshot -= bytesBefore;
      return await log.trim(records.at(-1)!.sequence) ? null : "the log cannot be trimmed";
    } catch (error) {
      return (error as Error).message;
    } finally {
      this.#isRunning = false;
    }
  }
}
