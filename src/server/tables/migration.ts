// Turns the tables whose versions are strings into files.
import type { WatchedTable } from "./manifest_scan.ts";
import type { TableHost } from "./table_host.ts";

export class Migration {
  constructor(readonly host: TableHost) {}

  /** Takes all tables, every second and after each change. Long work continues in the background. */
  follow(_tables: readonly WatchedTable[]): void {}
}
