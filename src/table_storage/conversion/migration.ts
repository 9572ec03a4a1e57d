// Turns the tables whose versions are strings into files: those of release 0.12.0, and those that a
// client has copied key by key. Their commands wait for that.
//
// One write replaces the manifest, and the strings are deleted only afterwards. After a crash before that
// write, no version names the files. After a later one, the next start or primary deletes the strings.
import { requestSnapshot } from "../../commands/server/persistence_commands.ts";
import { tableLogLine } from "../../commands/tables/table_log.ts";
import { ProcessState } from "../../config/settings.ts";
import { sleep } from "../../runtime/sleep.ts";
import { hasFiles, type Manifest } from "../../table_format/manifest.ts";
import { TableError } from "../../table_format/table_error.ts";
import { runInBackground } from "../background_work.ts";
import { SpreadStrings } from "./spread_strings.ts";
import { isPrimary } from "../cluster_group.ts";
import { Attempt } from "../life/attempt.ts";
import type { WatchedTable } from "../life/ports.ts";
import type { Scheduler } from "../life/scheduler.ts";
import { labelOf } from "../stored_manifests.ts";
import { sweepStrings } from "./string_sweep.ts";
import { TableConversion } from "./table_conversion.ts";
import type { TableHost } from "../table_host.ts";

const POLL_MS = 20;

export class Migration {
  readonly #failures = new WeakMap<Manifest, Attempt>();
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
  constructor(
    readonly host: TableHost,
    readonly life: Scheduler,
    readonly hasRecoveredTables: () => boolean,
  ) {}

  /** Takes all tables, every second and after each change. Long work continues in the background. */
  follow(tables: readonly WatchedTable[]): void {
    const { services } = this.host.engine;
    const before = this.#unconverted;
    const strings = tables.filter(({ manifest }) => manifest !== null && !hasFiles(manifest));
    this.#unconverted = new Map(strings.map((table) => [labelOf(table), table]));
    if (this.#recovered === null) {
      const recovered = this.hasRecoveredTables() ? tables : [];
      this.#recovered = new Set(recovered.map(labelOf));
      for (const table of recovered) {
        if (table.manifest !== null) before.set(labelOf(table), table);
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
      const manifest = this.#unconverted.get(label)!.manifest!;
      if (!this.#isDue(manifest)) {
        const { problem } = this.#failures.get(manifest)!;
        throw new TableError(
          `the table '${name}' cannot be used until it is turned into files: ${problem}`,
        );
      }
      this.#awaited.add(label);
      await sleep(POLL_MS);
      await this.life.update();
    }
  }

  /** See `ManagerCalls`. */
  async sweep(database: number, name: string): Promise<void> {
    await this.#running;
    this.#noteUnswept(database, name);
    await this.life.updateAndDelete();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { engine } = this.host;
    const { services } = engine;
    const due = new Map(
      this.#unconverted.entries().filter(([, { manifest }]) => this.#isDue(manifest!)),
    );
    while (due.size > 0 && services.settings.state === ProcessState.READY) {
      const label = this.#awaited.values().find((it) => due.has(it)) ?? due.keys().next().value!;
      await this.#convert(due.get(label)!);
      due.delete(label);
      this.#awaited.delete(label);
    }
    await this.life.update();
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
    using spread = new SpreadStrings(this.host, 0);
    // A group that misses this takes its snapshot by age.
    await spread.askEach("BGSAVE", "SCHEDULE").catch(TableError.from);
  }

  #isDue(manifest: Manifest): boolean {
    return this.#failures.get(manifest)?.isDue(this.host.engine.clock.nowMs()) ?? true;
  }

  async #convert(table: WatchedTable): Promise<void> {
    const { name, database, manifest } = table;
    // Only a table that has just arrived may still get the keys that it lacks.
    const acceptsGaps = this.#recovered!.has(labelOf(table));
    try {
      await new TableConversion(this.host, this.life, table, acceptsGaps).run();
    } catch (error) {
      const { message: reason } = TableError.from(error);
      const failure = this.#failures.getOrInsert(manifest!, new Attempt("convert"));
      if (failure.problem === null) {
        const text = `it cannot be used until it is turned into files: ${reason}`;
        this.host.engine.services.log("warning", tableLogLine(name, database, text));
      }
      failure.problem = reason;
      failure.postpone(this.host.engine.clock.nowMs());
    }
  }

  #noteUnswept(database: number, name: string): void {
    const { settings } = this.host.engine.services;
    this.#unswept.getOrInsert(settings.databaseAt(database), new Set()).add(name);
  }
}
