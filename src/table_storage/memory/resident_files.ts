// Reads files into the memory that all workers share, and frees it.
import { trafficBytes, usableBytes } from "../../config/memory_budget.ts";
import { boundLibc } from "../../runtime/libc.ts";
import { isPrimary } from "../cluster_group.ts";
import type { Memory, MemoryLevels, ReadInOrder } from "../life/ports.ts";
import type { TableHost } from "../table_host.ts";
import { fillPages } from "./page_filling.ts";
import { SharedIndexes } from "./shared_indexes.ts";
import { createPagesMemory } from "./shared_pages.ts";
import { compactedBytes, limitBytesOf, unevictableBytes } from "./table_memory.ts";

export class ResidentFiles implements Memory {
  readonly indexes: SharedIndexes;

  constructor(readonly host: TableHost) {
    this.indexes = new SharedIndexes(host);
  }

  levels(): MemoryLevels {
    const { engine, memory } = this.host;
    const { usedBytes, residentBytes } = engine.store.account;
    const limitBytes = limitBytesOf(engine);
    const otherBytes = usedBytes - residentBytes;
    return {
      limitBytes,
      otherBytes,
      residentBytesMax: boundLibc() === null
        ? this.#grantedBytes(limitBytes) - otherBytes
        : Infinity,
      isFreed: (fileName) => memory.pagesOf(fileName)?.isFreed ?? false,
    };
  }

  unevictableBytes(): Promise<number> {
    const { engine } = this.host;
    return isPrimary(engine.services) ? unevictableBytes(engine) : compactedBytes(engine);
  }

  async readIn(order: ReadInOrder): Promise<number | undefined> {
    const { memory } = this.host;
    const { fileName } = order;
    const [footer, index] = await this.indexes.read(fileName);
    if (order.isCancelled()) return;
    // Every worker must be able to free the memory before any of it is counted.
    await memory.announce({ fileName, pages: createPagesMemory(footer, index) });
    const pages = memory.pagesOf(fileName);
    if (pages === undefined || order.isCancelled()) return;
    try {
      return await fillPages(this.host, order, footer, index, pages);
    } finally {
      // The last read may have ended after the memory was freed.
      if (!pages.isReadable) pages.free();
    }
  }

  free(fileName: string): void {
    const { memory } = this.host;
    memory.pagesOf(fileName)?.free();
    void memory.announce({ fileName, pages: null });
  }

  async shareIndex(fileName: string): Promise<void> {
    await this.indexes.read(fileName);
  }

  shareDamage(fileName: string, badPageCount: number): Promise<void> {
    return this.host.memory.announce({ fileName, badPageCount });
  }

  /** Without FFI, the process keeps the memory of evicted keys. */
  #grantedBytes(limitBytes: number): number {
    const { store, services: { config } } = this.host.engine;
    const usable = usableBytes(config.grantedBytes, config.workerCount) - trafficBytes(limitBytes);
    return Math.max(limitBytes, usable) - store.totals().freePageBytes;
  }
}
