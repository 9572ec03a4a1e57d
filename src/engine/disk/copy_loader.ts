// Reads values from the disk cache into temporary copies in memory, for the commands that have
// requested them. The copies share a memory budget.

import type { CommandContext } from "../../commands/context/context.ts";
import type { DiskCopy } from "../../disk_cache/disk_copy.ts";
import type { ReadFailure, ValueReader } from "../../disk_cache/value_reader.ts";
import type { CommandCopies } from "../../keyspace/disk_values.ts";
import { DISK_UNAVAILABLE } from "../../protocol/error_replies.ts";
import type { StringValue } from "../../store/store.ts";

/**
 * The fraction of `maxmemory` that the values read from disk for all waiting commands may take. A
 * single command may exceed it.
 */
const BUDGET_FRACTION = 1 / 8;
/** How often a waiting command checks whether slow clients have released the memory it needs. */
const POLL_MS = 5;

/** Loads values from the disk cache for waiting commands. One per worker. */
export class CopyLoader {
  /** For each command, the total size of the values that it has read from disk. */
  readonly #held = new Map<CommandCopies, number>();
  /** The sum of the sizes in `#held`. */
  #heldBytes = 0;
  /**
   * Commands that wait for memory, oldest first. They hold no copies yet, so they cannot deadlock.
   */
  readonly #waiting = new Map<
    CommandCopies,
    { copies: DiskCopy[]; resolve(done: unknown): void }
  >();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(readonly context: CommandContext, readonly reader: ValueReader) {}

  /** Reads the command's new `copies` from disk. Resolves when each has a value or an error. */
  load(command: CommandCopies, copies: DiskCopy[]): Promise<unknown> {
    if (copies.length === 0) return Promise.resolve();
    if (this.#held.has(command) || this.#waiting.size === 0 && this.#fits(copies)) {
      return this.#start(command, copies);
    }
    return new Promise((resolve) => {
      this.#waiting.set(command, { copies, resolve });
      this.#startWaiting();
    });
  }

  /** Reads a new copy while the thread blocks. Takes no lock. */
  loadNow(command: CommandCopies, copy: DiskCopy): void {
    const target = copy.allocate(false);
    this.#addHeld(command, copy.reference.lengthBytes);
    this.context.services.reportAlive();
    this.#complete(copy, target, this.reader.readNow(copy.reference, target));
  }

  /** Frees one copy from `loadNow()` before its command ends. Takes no lock. */
  freeEarly(command: CommandCopies, copy: DiskCopy): void {
    copy.release();
    this.#addHeld(command, -copy.reference.lengthBytes);
    if (this.#held.get(command) === 0) this.#held.delete(command);
  }

  /**
   * Frees the command's copies, and starts the commands that waited for their memory. No lock may
   * be held.
   */
  free(command: CommandCopies): void {
    for (const copy of command.values()) copy.release();
    this.#setHeldBytes(this.#heldBytes - (this.#held.get(command) ?? 0));
    this.#held.delete(command);
    this.#waiting.get(command)?.resolve(null);
    this.#waiting.delete(command);
    this.#startWaiting();
  }

  #addHeld(command: CommandCopies, bytes: number): void {
    this.#held.set(command, (this.#held.get(command) ?? 0) + bytes);
    this.#setHeldBytes(this.#heldBytes + bytes);
  }

  #setHeldBytes(bytes: number): void {
    const { disk } = this.context.store;
    disk.countTransit(bytes, 1);
    disk.countTransit(this.#heldBytes, -1);
    this.#heldBytes = bytes;
  }

  #fits(copies: readonly DiskCopy[]): boolean {
    const { store: { account }, services: { config } } = this.context;
    if (!account.hasRoomForClients && copies.some(({ isLong }) => isLong)) return false;
    const budgetBytes = account.limitBytes * BUDGET_FRACTION / config.workerCount;
    return this.#heldBytes === 0 || this.#heldBytes + lengthOf(copies) <= budgetBytes;
  }

  #startWaiting(): void {
    let isSkipped = false;
    for (const [command, { copies, resolve }] of this.#waiting) {
      if (this.#fits(copies)) {
        this.#waiting.delete(command);
        resolve(this.#start(command, copies));
      } else if (this.context.store.account.hasRoomForClients) break;
      // Memory is taken up by replies that slow clients have not read. Skip this command, so that
      // commands with short values need not wait behind it.
      else isSkipped = true;
    }
    if (!isSkipped) return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#startWaiting();
    }, POLL_MS);
  }

  #start(command: CommandCopies, copies: readonly DiskCopy[]): Promise<unknown> {
    this.#addHeld(command, lengthOf(copies));
    const reads = copies.map((copy) => this.#read(copy));
    return reads.length === 1 ? reads[0] : Promise.all(reads);
  }

  async #read(copy: DiskCopy): Promise<void> {
    const target = copy.allocate(true);
    // The client may disconnect during the read, so keep the copy alive.
    copy.hold();
    this.#complete(copy, target, await this.reader.read(copy.reference, target));
    copy.release();
  }

  #complete(copy: DiskCopy, target: StringValue, failure: ReadFailure | null): void {
    if (failure === null) copy.value = target;
    else if (failure.isLost) copy.problem = failure.reason;
    else {
      const { store, services, nowMs } = this.context;
      copy.refusal = DISK_UNAVAILABLE;
      if (!store.disk.takeLogTurn("read", nowMs)) return;
      services.log(
        "warning",
        `a value in the disk cache cannot be read (${failure.reason}): its key is kept`,
      );
    }
  }
}

function lengthOf(copies: readonly DiskCopy[]): number {
  return copies.reduce((sum, { reference }) => sum + reference.lengthBytes, 0);
}
