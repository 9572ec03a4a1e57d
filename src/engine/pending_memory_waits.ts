// Waits of writes for memory that is about to be freed, such as that of a flushed database.
//
// Freeing enough for a large value can take a second. A write that can start again therefore frees
// for one time slice only. If that is too little, it fails without evicting, waits while the rest is
// freed between other clients' commands, and runs again.
import type { CommandContext } from "../commands/context/context.ts";
import { RESOURCE, Wait } from "../commands/context/wait.ts";
import type { Evictor } from "../store/store.ts";

/**
 * After this many waits a command frees without yielding. Its failed attempts may themselves leave
 * memory to free, so it could otherwise wait for ever.
 */
const WAITS_MAX = 8;
/** Ends a wait, after some seconds, while other clients keep taking and deleting memory. */
const SLICES_MAX = 4096;

export class PendingMemoryWaits {
  readonly #context: CommandContext;
  readonly #evictor: Evictor;

  constructor(context: CommandContext, evictor: Evictor) {
    this.#context = context;
    this.#evictor = evictor;
  }

  /** Limits the running command's freeing to one time slice, until `end()`. */
  begin(): void {
    const waits = this.#context.session.pastWaits?.forMemory ?? 0;
    if (waits < WAITS_MAX) this.#evictor.pending.beginSlice();
  }

  /** Returns a wait if the command has failed because its time slice was too short. */
  end(hasFailed: boolean): Wait | null {
    const bytes = this.#evictor.pending.endSlice();
    if (!hasFailed || bytes === 0) return null;
    const { session } = this.#context;
    const waits = session.pastWaits?.forMemory ?? 0;
    // The estimate may be too low, and other writes take some of the memory.
    const wait = Wait.toRetry(RESOURCE, this.#freeInSlices(bytes * 2 ** waits));
    wait.onEnd(() => {
      session.pastWaits = { ...session.pastWaits, forMemory: waits + 1 };
    });
    return wait;
  }

  /** Frees memory for a value that is about to arrive. Returns a promise if that takes long. */
  beforeUpload(bytes: number): Promise<void> | null {
    return this.#freeSlice(bytes) ? this.#freeInSlices(bytes) : null;
  }

  async #freeInSlices(bytes: number): Promise<void> {
    for (let slices = 0; slices < SLICES_MAX; slices++) {
      await this.#context.services.yieldToClients();
      if (!this.#freeSlice(bytes)) return;
    }
  }

  /** Returns whether another slice is needed. No key changes, so nothing is logged or notified. */
  #freeSlice(bytes: number): boolean {
    const { pending } = this.#evictor;
    pending.beginSlice();
    pending.freeFor(bytes, () => this.#evictor.hasRoomForValue(bytes));
    return pending.endSlice() > 0;
  }
}
