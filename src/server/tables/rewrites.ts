// Decides when the files that hold erased rows are rewritten, which happens one at a time.
import { erasureLogBytes, followLog, isRewritePending } from "../../commands/tables/erased_rows.ts";
import { tableLogLine } from "../../commands/tables/table_log.ts";
import { TableStore } from "../../commands/tables/table_store.ts";
import { counted } from "../../config/counted.ts";
import { sleep } from "../../runtime/sleep.ts";
import { ErasedKeys } from "../../tables/erased_keys.ts";
import { ERASURE_LOG_BYTES_MAX } from "../../tables/erasure_log.ts";
import { hasFiles, hasSameVersions, type Manifest, type Version } from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import { rewriteFile } from "./file_rewrite.ts";
import { askInternally } from "./internal_command.ts";
import { labelOf, UNREADABLE, type WatchedTable } from "./manifest_scan.ts";
import type { TableHost } from "./table_host.ts";

/** Erasures often come in a series, which one rewrite should cover. */
const DELAY_MS = 20_000;
/** The next rewrite waits this many times as long as the last one took. */
const REST_FACTOR = 100;
const RETRY_MS = 60_000;
const POLL_MS = 50;
/** From this length of a table's erasure log on, its rewrites neither wait nor rest. */
const URGENT_LOG_BYTES = ERASURE_LOG_BYTES_MAX / 2;

/** A version whose file holds erased rows. */
interface Pending {
  table: WatchedTable;
  version: Version;
  dueAtMs: number;
  hasFailed: boolean;
  /** Whether a client waits for its next attempt. */
  isAwaited: boolean;
}

export class Rewrites {
  readonly #host: TableHost;
  /** By the version's ID, which stays when its table moves to another database. The oldest is first. */
  readonly #pending = new Map<string, Pending>();
  /** By `labelOf()`: the manifest that a table had when its erasure log was last up to date. */
  #trimmed = new Map<string, Manifest>();
  #restEndsAtMs: number = 0;
  #isRunning: boolean = false;

  constructor(host: TableHost) {
    this.#host = host;
  }

  hasFailed({ id }: Version): boolean {
    return this.#pending.get(id)?.hasFailed ?? false;
  }

  /** Takes all tables, every second and after each change. */
  follow(all: readonly WatchedTable[]): void {
    const tables = all.filter(({ manifest }) => hasFiles(manifest));
    this.#findPending(tables);
    this.#trimLogs(tables);
    const next = this.#isRunning ? undefined : this.#pending.values().find((it) => this.#isDue(it));
    if (next !== undefined) this.#run(next).catch((error) => this.#host.fail(error));
  }

  /** Rewrites the pending files without a rest. Rejects with a `TableError` if one fails. */
  async rewriteNow(): Promise<void> {
    // A rewrite that is already running leaves the latest erasures to a second one.
    const awaited = [...await this.#awaitPending(), ...await this.#awaitPending()];
    for (const { table: { name, database } } of awaited) {
      await askInternally(this.#host, database, ["TABLE._FILES", "TRIM", name]);
    }
    const failed = awaited.find((it) => it.hasFailed && this.#pending.has(it.version.id));
    if (failed === undefined) return;
    throw new TableError(
      `version ${failed.version.number} of the table '${failed.table.name}' keeps erased rows on ` +
        "disk, because its rewrite failed: the server log has the reason",
    );
  }

  async #awaitPending(): Promise<Pending[]> {
    await this.#host.update();
    const all = [...this.#pending.values()];
    for (const pending of all) pending.isAwaited = true;
    while (all.some(({ isAwaited, version }) => isAwaited && this.#pending.has(version.id))) {
      await sleep(POLL_MS);
      await this.#host.update();
    }
    return all;
  }

  #findPending(tables: readonly WatchedTable[]): void {
    const dueAtMs = this.#host.engine.clock.nowMs() + DELAY_MS;
    const gone = new Set(this.#pending.keys());
    for (const table of tables) {
      for (const version of table.manifest.versions.filter(isRewritePending).reverse()) {
        const pending = this.#pending.getOrInsert(version.id, {
          table,
          version,
          dueAtMs,
          hasFailed: false,
          isAwaited: false,
        });
        pending.table = table;
        pending.version = version;
        gone.delete(version.id);
      }
    }
    for (const id of gone) this.#pending.delete(id);
  }

  /** Erased IDs become needless when a version is rewritten or dropped. */
  #trimLogs(tables: readonly WatchedTable[]): void {
    const before = this.#trimmed;
    this.#trimmed = new Map(tables.map((table) => [labelOf(table), table.manifest]));
    for (const table of tables) {
      const label = labelOf(table);
      const { name, manifest } = table;
      const last = before.get(label);
      if (last === manifest || last !== undefined && hasSameVersions(last, manifest)) continue;
      if (manifest === UNREADABLE || erasureLogBytes(this.#storeOf(table), name) === 0) continue;
      askInternally(this.#host, table.database, ["TABLE._FILES", "TRIM", name]).then((reply) => {
        if ("error" in reply) this.#trimmed.delete(label);
      }).catch((error) => this.#host.fail(error));
    }
  }

  #isDue({ table, dueAtMs, hasFailed, isAwaited }: Pending): boolean {
    const nowMs = this.#host.engine.clock.nowMs();
    if (isAwaited || nowMs >= Math.max(dueAtMs, this.#restEndsAtMs)) return true;
    return (!hasFailed || nowMs >= dueAtMs) &&
      erasureLogBytes(this.#storeOf(table), table.name) >= URGENT_LOG_BYTES;
  }

  async #run(pending: Pending): Promise<void> {
    const { clock } = this.#host.engine;
    const startMs = performance.now();
    this.#isRunning = true;
    try {
      await this.#rewrite(pending);
    } catch (error) {
      this.#noteFailure(pending, TableError.from(error).message);
    }
    this.#restEndsAtMs = clock.nowMs() + REST_FACTOR * (performance.now() - startMs);
    // The next choice must not see the manifest from before the swap.
    await this.#host.update();
    this.#isRunning = false;
  }

  async #rewrite(pending: Pending): Promise<void> {
    const { table, version } = pending;
    const { name } = table;
    const erased = followLog(this.#storeOf(table), name, version, new ErasedKeys());
    await rewriteFile(this.#host, {
      name,
      version,
      erased,
      current: () => this.#pending.get(version.id)?.version,
      swap: async (id, bytes) => {
        // SWAPDB may have given the table's database another number.
        await this.#host.update();
        if (!this.#pending.has(version.id)) return;
        const command = [
          "TABLE._FILES",
          "REPLACE",
          name,
          version.id,
          id,
          `${bytes}`,
          `${erased.count}`,
        ];
        const reply = await askInternally(this.#host, pending.table.database, command);
        if ("error" in reply) throw TableError.of(reply.error);
        const rows = counted(erased.count, "erased row");
        this.#log("info", pending, `rewrote version ${version.number} without ${rows}`);
      },
    });
  }

  #noteFailure(pending: Pending, reason: string): void {
    const { number } = pending.version;
    if (!pending.hasFailed) {
      this.#log(
        "warning",
        pending,
        `version ${number} keeps erased rows on disk, because its rewrite failed: ${reason}`,
      );
    }
    pending.hasFailed = true;
    pending.isAwaited = false;
    pending.dueAtMs = this.#host.engine.clock.nowMs() + RETRY_MS;
    // It must not keep the others waiting.
    if (this.#pending.delete(pending.version.id)) this.#pending.set(pending.version.id, pending);
  }

  #log(level: "info" | "warning", { table: { name, database } }: Pending, text: string): void {
    this.#host.engine.services.log(level, tableLogLine(name, database, text));
  }

  #storeOf({ database }: WatchedTable): TableStore {
    const { store, clock, services: { settings } } = this.#host.engine;
    return new TableStore(store, settings.databaseAt(database), clock.nowMs());
  }
}
