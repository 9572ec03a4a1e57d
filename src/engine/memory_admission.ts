// Decides, before the first write, whether a command, transaction or script may run with the memory
// that is left.
//
// Admitted work is never stopped at `maxmemory`: it may exceed the limit (an overdraft), and
// eviction or rejection catches up here, before the next work is admitted. As in Redis, a single
// command is rejected only if it is flagged `denyoom`. If memory is overdrawn and nothing can be
// evicted, so are a transaction that contains such a command, a script without a `#!lua` line whose
// first write is one, and a function or `#!lua` script without the flag `allow-oom` or `no-writes`.
import type { CommandContext } from "../commands/context/context.ts";
import { NO_EVICTION } from "../config/eviction_policies.ts";
import type { Store } from "../store/store.ts";
import type { MemoryReservation } from "./memory_reservation.ts";

/** Eviction works off an overdraft for this long at a time. Other clients are served in between. */
const SLICE_MS = 2;
/**
 * Scripts and transactions wait for eviction while memory use exceeds the limit by more than this
 * fraction.
 */
const OVERDRAFT_FRACTION_MAX = 1 / 16;
/** A write that waits for the disk thread checks memory at least this often. */
const DISK_POLL_MS = 10;
const DISK_TOO_SLOW = "the disk cache has not written a batch within --disk-cache-wait-ms: " +
  "values are evicted from memory until it catches up";

export class MemoryAdmission {
  readonly #context: CommandContext;
  readonly #account: Store["account"];
  readonly #reservation: MemoryReservation;
  /**
   * Whether memory was over the limit, with nothing to evict, when the script or transaction began.
   * This field and the next two are reset by its first write.
   */
  #isFull = false;
  #hasHeadroom = true;
  #storageError: string | null = null;

  constructor(context: CommandContext, reservation: MemoryReservation) {
    this.#context = context;
    this.#account = context.store.account;
    this.#reservation = reservation;
  }

  /**
   * Returns the error for a single `denyoom` command, or null. If keys may be evicted, the command
   * frees memory itself.
   */
  checkCommand(): string | null {
    if (!this.#account.isOverdrawn || this.#reservation.evictor.hasVictims) return null;
    this.#context.staging.reclaim(this.#context.nowMs, 0);
    this.#account.releaseResidentUntil(() => !this.#account.isOverdrawn);
    return this.#account.isOverdrawn ? this.#reservation.reject() : null;
  }

  /**
   * Call before a script or transaction locks. Evicts if memory is over the limit, and records
   * whether memory is full. Returns false if eviction is still catching up, and the caller must
   * then yield and call it again. If `storageError` is set, `denyoom` writes fail with that error.
   */
  beginAtomic(storageError: string | null): boolean {
    const account = this.#account;
    this.#storageError = storageError;
    this.#isFull = false;
    this.#hasHeadroom = true;
    const { services: { settings }, nowMs } = this.#context;
    // Nothing is evicted during CLIENT PAUSE, which admits only scripts that do not write.
    if (!this.#isOverLimit || settings.pauseEndsAtMs > nowMs) return true;
    if (!this.#reservation.admitsRemovals(0)) return false;
    const hasEvicted = this.#catchUp();
    this.#isFull = this.#isOverLimit && !hasEvicted;
    this.#hasHeadroom = account.hasHeadroom(0);
    return !hasEvicted ||
      this.#hasHeadroom && account.overdraftBytes <= account.limitBytes * OVERDRAFT_FRACTION_MAX;
  }

  /**
   * Returns a promise if a write of `bytes` should wait for the disk thread to free memory, instead
   * of evicting. Writes wait only while the disk keeps up.
   */
  waitForDisk(bytes: number): Promise<void> | null {
    const { store: { disk }, nowMs, diskValues, session } = this.#context, account = this.#account;
    bytes += diskValues.copies.get(session)?.bytes ?? 0;
    if (bytes > account.limitBytes) return null;
    disk.claim(bytes);
    if (disk.hasRoom(account, 2, bytes)) return null;
    if (bytes > disk.demandBytes) disk.demandBytes = bytes;
    disk.wake();
    const { readyUntilMs } = disk;
    if (readyUntilMs === 0 || disk.hasRoom(account, 1, bytes)) return null;
    if (readyUntilMs > nowMs) {
      disk.claim(0);
      disk.count("writeWaits");
      return disk.progressed(DISK_POLL_MS);
    }
    if (disk.takeLogTurn("slow", nowMs)) this.#context.services.log("warning", DISK_TOO_SLOW);
    return null;
  }

  /**
   * Whether a script or transaction has to free memory first. It gets no tolerance if nothing can be
   * evicted. Scripts would fill that too, and leave more than plain commands or an import can store.
   */
  get #isOverLimit(): boolean {
    const account = this.#account;
    return account.isOverdrawn || account.exceedsLimit && !this.#reservation.evictor.hasVictims;
  }

  /**
   * Frees memory for one time slice, or until the overdraft is gone. Returns whether eviction is
   * making progress.
   */
  #catchUp(): boolean {
    const { staging, nowMs } = this.#context, endsAtMs = performance.now() + SLICE_MS;
    while (staging.reclaim(nowMs, 0)) {
      if (!this.#isOverLimit || performance.now() >= endsAtMs) return true;
    }
    return false;
  }

  /** Returns the error for a transaction whose `denyoom` commands store about `bytes`, or null. */
  checkTransaction(bytes: number): string | null {
    if (bytes > 0 && this.#storageError !== null) return this.#storageError;
    const fits = bytes === 0 || !this.#isFull && this.#canHold(bytes);
    return fits && this.#hasHeadroom ? null : this.#reservation.reject();
  }

  /** Whether the overdraft or eviction suffices for `bytes`, so that no write fails midway. */
  #canHold(bytes: number): boolean {
    const account = this.#account;
    const { evictor } = this.#reservation;
    if (account.hasHeadroom(bytes)) return true;
    // Under the other policies, a transaction's later writes can evict its earlier ones.
    const keepsWrites = this.#context.services.settings.evictionPolicy === NO_EVICTION;
    if (evictor.canFree(keepsWrites ? bytes : Math.min(bytes, account.limitBytes))) return true;
    evictor.reclaimPending(bytes);
    if (!account.hasHeadroom(bytes - account.residentBytes)) return false;
    account.releaseResidentUntil(() => account.hasHeadroom(bytes));
    return account.hasHeadroom(bytes);
  }

  /**
   * Returns the error for a script's write, or null. Only the first write of the script, or of its
   * transaction, can fail.
   */
  checkWrite(deniesOom: boolean): string | null {
    if (deniesOom && this.#storageError !== null) return this.#storageError;
    if (deniesOom && this.#isFull || !this.#hasHeadroom) return this.#reservation.reject();
    this.noteWrite();
    return null;
  }

  /** Records that the running script or transaction has started to write. */
  noteWrite(): void {
    this.#storageError = null;
    this.#isFull = false;
    this.#hasHeadroom = true;
  }
}
