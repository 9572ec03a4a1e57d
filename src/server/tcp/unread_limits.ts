// How much a client may leave unread before its next commands wait; knows no connection.
import type { Settings } from "../../config/settings.ts";
import { REPLY_CHUNK_BYTES, UNREAD_BYTES_MAX, UNREAD_VALUES_BYTES_MAX } from "../../limits.ts";

/** A write that is under way holds a whole chunk of the pool: below two of them nobody holds too much. */
const GRANTED_BYTES = 2 * REPLY_CHUNK_BYTES;
/** Of what one client, and all of them, may have waiting: many that read slowly are to have room beside each other. */
const PART_OF_CLIENT = 1 / 4;
const PART_OF_ALL = 1 / 64;
/** Keeps a small cache from holding back its clients. */
const BUDGET_BYTES_MIN = 32 * 2 ** 20;

export class UnreadLimits {
  /** Of one client, in replies and requests that wait; and of all of this worker, in each of the two. */
  clientBytesMax = 0;
  allBytesMax = 0;
  /** From here on the next commands of one client wait; and where all have too much unread. */
  unreadBytesMax = 0;
  /** The same for large values that are sent from the store. */
  unreadValueBytesMax = 0;
  /** See `OutputBudget`. */
  budgetBytes = 0;
  readonly grantedBytes = GRANTED_BYTES;

  readonly #settings: Settings;
  readonly #workerCount: number;

  constructor(settings: Settings, workerCount: number) {
    this.#settings = settings;
    this.#workerCount = workerCount;
    this.renew();
  }

  /** Called now and then: the settings may have changed, and each batch asks. */
  renew(): void {
    const { allClientsOutputBytesMax, clientOutputBytesMax, clientOutputSoftBytes } =
      this.#settings;
    this.clientBytesMax = clientOutputBytesMax;
    this.allBytesMax = allClientsOutputBytesMax / this.#workerCount;
    this.budgetBytes = Math.max(BUDGET_BYTES_MIN, 2 * this.allBytesMax);
    // A client that reads short replies never stays above the soft limit.
    const belowSoftBytes = clientOutputSoftBytes === 0 ? Infinity : clientOutputSoftBytes / 2;
    this.unreadValueBytesMax = Math.min(UNREAD_VALUES_BYTES_MAX, belowSoftBytes);
    this.unreadBytesMax = Math.max(
      GRANTED_BYTES,
      Math.min(
        UNREAD_BYTES_MAX,
        clientOutputBytesMax * PART_OF_CLIENT,
        this.allBytesMax * PART_OF_ALL,
        belowSoftBytes,
      ),
    );
  }
}
