// Limits on a client's unread replies, above which its next commands wait.
import type { Config } from "../../config/config.ts";
import type { Settings } from "../../config/settings.ts";
import { REPLY_CHUNK_BYTES, UNREAD_BYTES_MAX, UNREAD_VALUES_BYTES_MAX } from "../../limits.ts";

/**
 * The unread bytes that every client is allowed. It is two pooled chunks, because a write in flight
 * already occupies a whole chunk.
 */
const GRANTED_BYTES = 2 * REPLY_CHUNK_BYTES;
/** One client's commands wait once its unread replies reach this fraction of its own limit. */
const CLIENT_LIMIT_FRACTION = 1 / 4;
/** They also wait at this fraction of the worker's limit, so that many slow readers fit in it. */
const TOTAL_LIMIT_FRACTION = 1 / 64;
/** Within MULTI they wait only at this fraction of it. */
const QUEUEING_LIMIT_FRACTION = 3 / 4;

export class UnreadLimits {
  /** The limit on one client's queued replies and requests together. */
  clientBytesMax = 0;
  /** The limit on the replies of all the worker's clients. */
  allBytesMax = 0;
  /**
   * A client's commands wait while its unread replies exceed this size. They wait earlier if all
   * clients together exceed `allBytesMax`.
   */
  unreadBytesMax = 0;
  /**
   * Replaces `unreadBytesMax` within MULTI. Clients send a whole transaction before they read, and
   * the reply QUEUED takes less memory than the command that would have to be read ahead.
   */
  queueingBytesMax = 0;
  /** The same limit for large values that are sent directly from the store. */
  unreadValueBytesMax = 0;
  /** The worker's total of unsent replies above which `OutputBudget` stops all commands. */
  budgetBytes = 0;
  readonly grantedBytes = GRANTED_BYTES;

  readonly #settings: Settings;
  readonly #config: Config;

  constructor(settings: Settings, config: Config) {
    this.#settings = settings;
    this.#config = config;
    this.renew();
  }

  /**
   * Recomputes the limits from the settings. It is called periodically, because doing so for every
   * batch would be too costly.
   */
  renew(): void {
    const { clientOutputBytesMax, clientOutputSoftBytes } = this.#settings;
    const plan = this.#settings.memoryPlan(this.#config);
    this.clientBytesMax = clientOutputBytesMax;
    this.allBytesMax = plan.repliesBytesMax;
    this.budgetBytes = plan.repliesPauseBytes;
    // Pause commands at half the soft limit, so that a client that keeps reading is not dropped for
    // exceeding it.
    const belowSoftBytes = clientOutputSoftBytes === 0 ? Infinity : clientOutputSoftBytes / 2;
    // A value read from the disk cache takes additional memory until it has been sent.
    const copiesBytesMax = this.#config.diskCacheBytes > 0
      ? this.#settings.maxmemoryBytes * CLIENT_LIMIT_FRACTION
      : Infinity;
    this.unreadValueBytesMax = Math.min(UNREAD_VALUES_BYTES_MAX, belowSoftBytes, copiesBytesMax);
    this.unreadBytesMax = Math.max(
      GRANTED_BYTES,
      Math.min(
        UNREAD_BYTES_MAX,
        clientOutputBytesMax * CLIENT_LIMIT_FRACTION,
        this.allBytesMax * TOTAL_LIMIT_FRACTION,
        belowSoftBytes,
      ),
    );
    this.queueingBytesMax = Math.max(
      this.unreadBytesMax,
      Math.min(clientOutputBytesMax, this.allBytesMax, belowSoftBytes) * QUEUEING_LIMIT_FRACTION,
    );
  }
}
