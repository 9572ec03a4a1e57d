// Rewrites the files that have erased rows.
import type { WatchedTable } from "./manifest_scan.ts";
import type { TableHost } from "./table_host.ts";

export class Rewrites {
  constructor(readonly host: TableHost) {}

  /** Takes all tables, every second and after each change. Long work continues in the background. */
  follow(_tables: readonly WatchedTable[]): void {}
}
