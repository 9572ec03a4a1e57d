// Turns the tables whose versions are strings into files: those of release 0.12.0, and those that a
// client has copied key by key.
//
// The strings serve until one write replaces the manifest, and are deleted only afterwards. After a
// crash before that write, the collector deletes the files. After a later one, the next start deletes
// the strings.
import { latin1 } from "../../bytes/latin1.ts";
import { toWallMs } from "../../clock.ts";
import { requestSnapshot } from "../../commands/server/persistence_commands.ts";
import { tableLogLine } from "../../commands/tables/table_log.ts";
import { ProcessState } from "../../config/settings.ts";
import { isTableKey } from "../../config/table_prefix.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { SECOND_MS } from "../../runtime/second_timer.ts";
import { record, type Shard } from "../../store/store.ts";
import { hasFiles, isLoading, type Manifest } from "../../tables/manifest.ts";
import { TableError } from "../../tables/table_error.ts";
import { parseTableKey } from "../../tables/table_keys.ts";
import { runInBackground } from "./background_work.ts";
import { askInternally } from "./internal_command.ts";
import { labelOf, UNREADABLE, type WatchedTable } from "./manifest_scan.ts";
import { TableConversion } from "./table_conversion.ts";
import type { TableHost } from "./table_host.ts";

/** After a failed attempt, a table rests for this many times its duration. */
const REST_FACTOR = 10;
const REST_MS_MAX = 600_000;
const CHAINS_PER_STEP = 64;

export class Migration {
  /** When each table whose conversion has failed is tried again. */
  readonly #retryTimes = new WeakMap<Manifest, number>();
  /** The tables that the server has started with, or null before the first look. */
  #recovered: ReadonlySet<string> | null = null;
  /** The names of the tables with files that may still have strings, by the internal database. */
  readonly #unswept = new Map<number, Set<string>>();
  #isRunning: boolean = false;
  #hasDeleted: boolean = false;

  /** `hasRecoveredTables` says whether the server has started with tables. */
  constructor(readonly host: TableHost, readonly hasRecoveredTables: () => boolean) {}

  /** Takes all tables, every second and after each change. Long work continues in the background. */
  follow(tables: readonly WatchedTable[]): void {
    if (this.#recovered === null) {
      const recovered = this.hasRecoveredTables() ? tables : [];
      this.#recovered = new Set(recovered.map(labelOf));
      for (const table of recovered) {
        if (table.manifest !== UNREADABLE && hasFiles(table.manifest)) this.#noteUnswept(table);
      }
    }
    if (this.#isRunning) return;
    const nowMs = performance.now();
    const wallMs = toWallMs(this.host.engine.clock.nowMs());
    const due = tables.filter(({ manifest }) =>
      !hasFiles(manifest) && !isLoading(manifest, wallMs) &&
      (this.#retryTimes.get(manifest) ?? 0) <= nowMs
    );
    if (due.length === 0 && this.#unswept.size === 0) return;
    this.#isRunning = true;
    this.#run(due).catch(this.host.fail).finally(() => {
      this.#isRunning = false;
    });
  }

  async #run(tables: readonly WatchedTable[]): Promise<void> {
    const { services } = this.host.engine;
    for (const table of tables) {
      if (services.settings.state === ProcessState.READY) await this.#convert(table);
    }
    // One scan serves all tables, however many there are.
    for (const [database, names] of this.#unswept) {
      await runInBackground(this.host.engine, this.#sweep(database, names))
        .then(() => this.#unswept.delete(database), TableError.from);
    }
    // The last snapshot and the WAL have the strings, with rows that are erased now or later.
    if (this.#hasDeleted && services.ring !== null) void requestSnapshot({ services });
    this.#hasDeleted = false;
  }

  async #convert(table: WatchedTable): Promise<void> {
    const { name, database, manifest } = table;
    const { services } = this.host.engine;
    const startMs = performance.now();
    // Only a table that has just arrived may still get the keys that it lacks.
    const acceptsGaps = this.#recovered!.has(labelOf(table));
    const conversion = new TableConversion(this.host, table, acceptsGaps);
    try {
      if (await conversion.run()) this.#noteUnswept(table);
    } catch (error) {
      const { message } = TableError.from(error);
      const nowMs = performance.now();
      const restMs = Math.min(Math.max(SECOND_MS, REST_FACTOR * (nowMs - startMs)), REST_MS_MAX);
      if (!this.#retryTimes.has(manifest)) {
        const text = `it stays in memory as strings until it can be turned into files: ${message}`;
        services.log("warning", tableLogLine(name, database, text));
      }
      this.#retryTimes.set(manifest, nowMs + restMs);
    }
  }

  #noteUnswept({ name, database }: WatchedTable): void {
    const { settings } = this.host.engine.services;
    this.#unswept.getOrInsert(settings.databaseAt(database), new Set()).add(name);
  }

  /** Deletes the schemas and pages of these tables. Throws if the server takes no writes. */
  *#sweep(database: number, names: ReadonlySet<string>): WaitingWork {
    const { store, services: { settings } } = this.host.engine;
    const keys: string[] = [];
    const visit = (shard: Shard, ref: number): void => {
      const start = record.keyStartOf(shard, ref);
      const end = start + record.keyBytesOf(shard, ref);
      if (record.databaseOf(shard, ref) !== database || !isTableKey(shard.u8, start, end)) return;
      const text = latin1(shard.u8.subarray(start, end));
      const parts = parseTableKey(text);
      if (parts?.id !== undefined && names.has(parts.name)) keys.push(text);
    };
    for (const _ of store.scanInSteps(CHAINS_PER_STEP, visit, database)) {
      if (keys.length > 0) {
        const number = settings.databaseTable().indexOf(database);
        const reply = yield* resultOf(askInternally(this.host, number, ["DEL", ...keys.splice(0)]));
        if ("error" in reply) throw TableError.of(reply.error);
        this.#hasDeleted = true;
      }
      yield null;
    }
  }
}
