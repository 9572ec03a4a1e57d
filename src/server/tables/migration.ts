// Turns the tables whose versions are strings into files: those of release 0.12.0, and those that a
// client has copied key by key. Their commands wait for that.
//
// One write replaces the manifest, and the strings are deleted only afterwards. After a crash before that
// write, the collector deletes the files. After a later one, the next start or primary deletes the strings.
import { toWallMs } from "../../clock.ts";
import { requestSnapshot } from "../../commands/server/persistence_commands.ts";
import { tableLogLine } from "../../commands/tables/table_log.ts";
import { hasTablesLevel, requireTablesLevel } from "../../commands/tables/tables_level.ts";
import { ProcessState } from "../../config/settings.ts";
import { SECOND_MS } from "../../runtime/second_timer.ts";
import { sleep } from "../../runtime/sleep.ts";
import { hasFiles, isLoading, type Manifest } from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import { runInBackground } from "./background_work.ts";
import { SpreadStrings } from "./cluster/spread_strings.ts";
import { isPrimary } from "./cluster/storage_requests.ts";
import { labelOf, UNREADABLE, type WatchedTable } from "./manifest_scan.ts";
import { sweepStrings } from "./string_sweep.ts";
import { TableConversion } from "./table_conversion.ts";
import type { TableHost } from "./table_host.ts";

/** After a failed attempt, a table rests for this many times its duration. */
const REST_FACTOR = 10;
const REST_MS_MAX = 60_000;
const POLL_MS = 20;

interface Failure {
  readonly reason: string;
  readonly retryAtMs: number;
}

export class Migration {
  readonly #failures = new WeakMap<Manifest, Failure>();
  /** The tables that the server has started with, or null before the first look. */
  #recovered: ReadonlySet<string> | null = null;
  /** The tables of strings, by `labelOf()`. */
  #unconverted = new Map<string, WatchedTable>();
  /** The labels of those that clients wait for, which go first. */
  readonly #awaited = new Set<string>();
  /** The names of the other tables that may still have strings, by the internal database. */
  readonly #unswept = new Map<number, Set<string>>();
  #running: Promise<void> | null = null;

  /** `hasRecoveredTables` says whether the server has started with tables. */
  constructor(readonly host: TableHost, readonly hasRecoveredTables: () => boolean) {}

  /** Takes all tables, every second and after each change. Long work continues in the background. */
  follow(tables: readonly WatchedTable[]): void {
    const { services } = this.host.engine;
    const before = this.#unconverted;
    this.#unconverted = new Map(
      tables.filter(({ manifest }) => !hasFiles(manifest)).map((it) => [labelOf(it), it]),
    );
    if (this.#recovered === null) {
      const recovered = this.hasRecoveredTables() ? tables : [];
      this.#recovered = new Set(recovered.map(labelOf));
      for (const table of recovered) {
        if (table.manifest !== UNREADABLE) before.set(labelOf(table), table);
      }
    }
    for (const [label, { database, name }] of before) {
      if (!this.#unconverted.has(label)) this.#noteUnswept(database, name);
    }
    if (this.#running !== null || this.#unconverted.size + this.#unswept.size === 0) return;
    if (!isPrimary(services) || !SpreadStrings.areReachable(services)) return;
    this.#running = this.#run().catch(this.host.fail).finally(() => {
      this.#running = null;
    });
  }

  /** See `ManagerCalls`. */
  async settle(database: number, name: string): Promise<void> {
    const label = labelOf({ database, name });
    while (this.#unconverted.has(label)) {
      if (!this.#recovered!.has(label)) requireTablesLevel(this.host.engine.services);
      const failure = this.#failures.get(this.#unconverted.get(label)!.manifest);
      if (failure !== undefined && performance.now() < failure.retryAtMs) {
        throw new TableError(
          `the table '${name}' cannot be used until it is turned into files: ${failure.reason}`,
        );
      }
      this.#awaited.add(label);
      await sleep(POLL_MS);
      await this.host.update();
    }
  }

  /** See `ManagerCalls`. */
  async sweep(database: number, name: string): Promise<void> {
    await this.#running;
    this.#noteUnswept(database, name);
    await this.host.update();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { engine } = this.host;
    const { services } = engine;
    const due = new Map(
      this.#unconverted.entries().filter(([label, table]) => this.#isDue(label, table)),
    );
    while (due.size > 0 && services.settings.state === ProcessState.READY) {
      const label = this.#awaited.values().find((it) => due.has(it)) ?? due.keys().next().value!;
      await this.#convert(due.get(label)!);
      due.delete(label);
      this.#awaited.delete(label);
    }
    await this.host.update();
    let hasDeleted = false;
    for (const [database, names] of [...this.#unswept]) {
      const number = services.settings.databaseTable().indexOf(database);
      // A table may have arrived as strings again.
      const swept = new Set(
        names.values().filter((name) =>
          !this.#unconverted.has(labelOf({ database: number, name }))
        ),
      );
      this.#unswept.delete(database);
      try {
        if (await runInBackground(engine, sweepStrings(this.host, database, swept))) {
          hasDeleted = true;
        }
      } catch (error) {
        TableError.from(error);
        for (const name of swept) this.#noteUnswept(number, name);
      }
    }
    if (hasDeleted) await this.#saveSnapshots();
  }

  /** The last snapshots and the logs have the strings, with rows that are erased now or later. */
  async #saveSnapshots(): Promise<void> {
    const { services } = this.host.engine;
    if (services.ring !== null) void requestSnapshot({ services });
    if (services.cluster === null) return;
    const spread = new SpreadStrings(this.host, 0);
    using _spread = spread;
    // A group that misses this takes its snapshot by age.
    await spread.askEach("BGSAVE", "SCHEDULE").catch(TableError.from);
  }

  /** A cluster raises its level by itself only for the tables that it has started with. */
  #isDue(label: string, { manifest }: WatchedTable): boolean {
    const { services, clock } = this.host.engine;
    const isRecovered = this.#recovered!.has(label);
    return (isRecovered ||
      hasTablesLevel(services) && !isLoading(manifest, toWallMs(clock.nowMs()))) &&
      (this.#failures.get(manifest)?.retryAtMs ?? 0) <= performance.now();
  }

  async #convert(table: WatchedTable): Promise<void> {
    const { name, database, manifest } = table;
    const startMs = performance.now();
    // Only a table that has just arrived may still get the keys that it lacks.
    const acceptsGaps = this.#recovered!.has(labelOf(table));
    try {
      await new TableConversion(this.host, table, acceptsGaps).run();
    } catch (error) {
      const { message: reason } = TableError.from(error);
      const nowMs = performance.now();
      const restMs = Math.min(Math.max(SECOND_MS, REST_FACTOR * (nowMs - startMs)), REST_MS_MAX);
      if (!this.#failures.has(manifest)) {
        const text = `it cannot be used until it is turned into files: ${reason}`;
        this.host.engine.services.log("warning", tableLogLine(name, database, text));
      }
      this.#failures.set(manifest, { reason, retryAtMs: nowMs + restMs });
    }
  }

  #noteUnswept(database: number, name: string): void {
    const { settings } = this.host.engine.services;
    this.#unswept.getOrInsert(settings.databaseAt(database), new Set()).add(name);
  }
}
