// One worker's views of the versions and indexes in shared memory, and what it knows of damage.
//
// Only a message between threads can carry shared memory, so the first worker sends its changes through
// the main thread. It then asks all workers for their receipt, which also wakes their event loops.
import type { VersionMemory } from "../../commands/tables/version_memory.ts";
import type { Bus } from "../../process/bus.ts";
import { threadHeap } from "../../runtime/heap_release.ts";
import { boundLibc } from "../../runtime/libc.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import { sleep } from "../../runtime/sleep.ts";
import type { Store } from "../../store/store.ts";
import type { FileIndex } from "../../table_format/file_format.ts";
import { type PagesMemory, SharedPages } from "./shared_pages.ts";

/** Garbage is collected once this much dropped memory waits for that, and its reads have ended. */
const GARBAGE_BYTES_MAX = 8 * 2 ** 20;
const COLLECTION_DELAY_MS = 100;
/** A worker may be busy with a long script. */
const RECEIPT_TIMEOUT_MS = 60_000;
const RETRY_MS = 100;

/** Null removes the memory. */
export type MemoryChange =
  | { readonly fileName: string; readonly pages: PagesMemory | null }
  | { readonly fileName: string; readonly index: FileIndex | null }
  | { readonly fileName: string; readonly badPageCount: number };

export class WorkerMemory implements VersionMemory {
  readonly #account: Store["account"];
  readonly #bus: Bus;
  readonly #post: (changes: readonly MemoryChange[]) => void;
  readonly #pages = new Map<string, SharedPages>();
  readonly #indexes = new Map<string, FileIndex>();
  readonly #badPageCounts = new Map<string, number>();
  readonly #listeners: ((fileName: string) => void)[] = [];
  #receivedCount: number = 0;
  #arrival: PromiseWithResolvers<void> = Promise.withResolvers();
  #garbageBytes: number = 0;
  /** On the first worker: the messages that it has sent, and the changes for the next one. */
  #sentCount: number = 0;
  #unsent: MemoryChange[] = [];
  #nextMessage: Promise<void> | null = null;
  #lastMessage: Promise<unknown> = Promise.resolve();

  /** `post` has the main thread pass changes to the `receive()` of all workers. */
  constructor({ account }: Store, bus: Bus, post: (changes: readonly MemoryChange[]) => void) {
    this.#post = post;
    this.#account = account;
    this.#bus = bus;
    account.releaseResident = () => this.#freeLargest();
    bus.answer("table-memory-receipt", async (count) => {
      while (this.#receivedCount < (count as number)) await awaitInRuntime(this.#arrival.promise);
    });
  }

  pagesOf(fileName: string): SharedPages | undefined {
    return this.#pages.get(fileName);
  }

  indexOf(fileName: string): FileIndex | undefined {
    return this.#indexes.get(fileName);
  }

  badPagesOf(fileName: string): number {
    return this.#badPageCounts.get(fileName) ?? 0;
  }

  onIndexChange(listener: (fileName: string) => void): void {
    this.#listeners.push(listener);
  }

  /** Resolves once all workers have applied the change. Only the first worker may call it. */
  announce(change: MemoryChange): Promise<void> {
    this.#unsent.push(change);
    if (this.#nextMessage === null) {
      this.#nextMessage = this.#lastMessage.then(() => this.#send());
      this.#lastMessage = this.#nextMessage;
    }
    return this.#nextMessage;
  }

  /** Applies the changes of a message from the main thread. */
  receive(changes: readonly MemoryChange[]): void {
    for (const change of changes) {
      if ("pages" in change) this.#setPages(change.fileName, change.pages);
      else if ("index" in change) this.#setIndex(change.fileName, change.index);
      else if (change.badPageCount === 0) this.#badPageCounts.delete(change.fileName);
      else this.#badPageCounts.set(change.fileName, change.badPageCount);
    }
    if (this.#garbageBytes >= GARBAGE_BYTES_MAX) {
      this.#garbageBytes = 0;
      setTimeout(() => threadHeap.collect(), COLLECTION_DELAY_MS);
    }
    this.#receivedCount++;
    this.#arrival.resolve();
    this.#arrival = Promise.withResolvers();
  }

  async #send(): Promise<void> {
    const bus = this.#bus;
    this.#post(this.#unsent);
    this.#unsent = [];
    this.#nextMessage = null;
    this.#sentCount++;
    const askAll = (): Promise<unknown[]> =>
      bus.ask("table-memory-receipt", this.#sentCount, RECEIPT_TIMEOUT_MS).catch(() => []);
    // The bus refuses a request while too many are pending.
    while ((await askAll()).length <= bus.outbox.others.length) await sleep(RETRY_MS);
  }

  #setPages(fileName: string, memory: PagesMemory | null): void {
    const old = this.#pages.get(fileName);
    old?.close();
    if (boundLibc() === null) this.#garbageBytes += old?.bytes ?? 0;
    if (memory === null) this.#pages.delete(fileName);
    else this.#pages.set(fileName, new SharedPages(memory, this.#account));
  }

  #setIndex(fileName: string, index: FileIndex | null): void {
    this.#garbageBytes += this.#indexes.get(fileName)?.starts.buffer.byteLength ?? 0;
    if (index === null) this.#indexes.delete(fileName);
    else this.#indexes.set(fileName, index);
    for (const listener of this.#listeners) listener(fileName);
  }

  /** A version that is still being read in goes first, because nobody reads it yet. */
  #freeLargest(): boolean {
    let largest: SharedPages | null = null;
    for (const pages of this.#pages.values()) {
      if (pages.isFreed) continue;
      if (largest === null || !pages.isReadable || pages.bytes > largest.bytes) largest = pages;
      if (!pages.isReadable) break;
    }
    largest?.free();
    return largest !== null;
  }
}
