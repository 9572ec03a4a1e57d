// Checks the reported tables with TABLE.INFO, which reads the files' footers, or in a cluster the pages of
// all shard groups.
//
// A table is checked when its versions change, and then at intervals. One check runs at a time.
import { askInternally } from "./internal_command.ts";
import { labelOf, type WatchedTable } from "./manifest_scan.ts";
import type { TableHost } from "./table_host.ts";

const INTERVAL_MS_MIN = 60_000;
/** A table's next check waits this many times as long as its last one took. */
const REST_FACTOR = 100;
/** A check fails while a group has no primary. */
const RETRY_MS = 5000;

/** What the pages of a version have shown. */
export interface VersionCheck {
  readonly rowCount: number;
  readonly isDamaged: boolean;
}

/** The members of TABLE.INFO's versions that a check uses. */
interface VersionInfo {
  readonly version: number;
  readonly loaded_at_ms: number;
  readonly rows: number;
  readonly bad_pages: number;
}

interface TableChecks {
  /** By the version's ID. */
  readonly versions: Map<string, VersionCheck>;
  /** The IDs of the versions at the last attempt. */
  ids: string;
  dueAtMs: number;
}

export class PageChecks {
  readonly #host: TableHost;
  /** By `labelOf()`. */
  #tables = new Map<string, TableChecks>();
  #isRunning: boolean = false;

  constructor(host: TableHost) {
    this.#host = host;
  }

  /** Returns undefined if the version has not been checked yet. */
  resultOf(table: WatchedTable, id: string): VersionCheck | undefined {
    return this.#tables.get(labelOf(table))?.versions.get(id);
  }

  /** Forgets all other tables, and checks those of `tables` that are due. */
  async run(tables: readonly WatchedTable[]): Promise<void> {
    this.#tables = new Map(
      tables.map(labelOf).map((label) => [
        label,
        this.#tables.get(label) ?? { versions: new Map(), ids: "", dueAtMs: 0 },
      ]),
    );
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      for (const table of tables) await this.#checkIfDue(table);
    } finally {
      this.#isRunning = false;
    }
  }

  async #checkIfDue(table: WatchedTable): Promise<void> {
    const { clock, services } = this.#host.engine;
    const { versions } = table.manifest;
    const checks = this.#tables.get(labelOf(table));
    const ids = versions.map(({ id }) => id).join();
    if (checks === undefined || ids === "") return;
    if (ids === checks.ids && clock.nowMs() < checks.dueAtMs) return;
    const startMs = performance.now();
    const infos = await this.#versionsOf(table);
    const restMs = Math.max(INTERVAL_MS_MIN, REST_FACTOR * (performance.now() - startMs));
    checks.ids = ids;
    checks.dueAtMs = clock.nowMs() + (infos === null ? RETRY_MS : restMs);
    if (infos === null) return;
    checks.versions.clear();
    for (const { id, number, loadedAtMs } of versions) {
      // The table may have been dropped and loaded again meanwhile.
      const info = infos.find((it) => it.version === number && it.loaded_at_ms === loadedAtMs);
      if (info === undefined) continue;
      checks.versions.set(id, { rowCount: info.rows, isDamaged: info.bad_pages > 0 });
    }
    await services.yieldToClients();
  }

  /** Returns null after an error. */
  async #versionsOf({ name, database }: WatchedTable): Promise<VersionInfo[] | null> {
    const reply = await askInternally(this.#host, database, ["TABLE.INFO", name]);
    return "error" in reply ? null : (reply.result as { versions: VersionInfo[] }).versions;
  }
}
