// Decides which versions are in memory.
import type { WatchedTable } from "./manifest_scan.ts";
import type { TableHost } from "./table_host.ts";

export class Residence {
  constructor(readonly host: TableHost) {}

  /** Takes all tables, every second and after each change. Long work continues in the background. */
  follow(_tables: readonly WatchedTable[]): void {}

  /** Makes a version resident before it is served, if that fits. */
  readIn(_fileName: string): Promise<void> {
    return Promise.resolve();
  }
}
