// Runs the planner's actions on the tables' files, a limited number of each kind at a time.
//
// It plans again after each scan of the manifests, whenever a pin or damage appears, and when the last
// planned action of a kind has ended. Each plan replaces the actions that have not begun.
import { TableError } from "../../table_format/table_error.ts";
import { type ActionKind, RULES } from "./attempt.ts";
import type { FileRecord } from "./file_record.ts";
import { Inventory } from "./inventory.ts";
import type { Action, Measures } from "./plan_facts.ts";
import { plan } from "./planner.ts";
import type { Ports } from "./ports.ts";

/** An idle server plans once a second, and then makes up for the rests that have ended meanwhile. */
const CATCH_UP_MS = 2000;

const FAILURE_TEXTS: Partial<Record<ActionKind, (file: FileRecord) => string>> = {
  "read in": (file) => file.logLine("cannot become resident"),
  rewrite: (file) => file.logLine("keeps erased rows on disk, because its rewrite failed"),
  download: ({ fileName }) => `cannot download the file ${fileName}`,
  repair: ({ fileName }) => `cannot replace the damaged file ${fileName}`,
  upload: ({ fileName }) => `only the nodes have the file ${fileName}`,
};

interface Lane {
  /** The next action is last. */
  waiting: Action[];
  runningCount: number;
  restEndsAtMs: number;
}

export class Scheduler {
  readonly inventory: Inventory;
  /** It grows whenever a table or a record may have changed. */
  changeCount: number = 0;
  readonly #lanes = new Map<ActionKind, Lane>();
  #measures: Measures | null = null;
  #limitBytes: number;
  #isLimitLowered: boolean = false;
  #change: PromiseWithResolvers<void> = Promise.withResolvers();
  #lastUpdate: Promise<unknown> = Promise.resolve();
  /** The update that has not begun yet, which further callers share. */
  #nextUpdate: Promise<void> | null = null;

  /** `run` rejects with a `TableError` if the action has failed. */
  constructor(
    readonly ports: Ports,
    readonly run: (life: Scheduler, action: Action) => Promise<void>,
  ) {
    this.inventory = new Inventory(ports);
    this.#limitBytes = ports.memory.levels().limitBytes;
    for (const kind of Object.keys(RULES) as ActionKind[]) {
      this.#lanes.set(kind, { waiting: [], runningCount: 0, restEndsAtMs: 0 });
    }
  }

  /** Reads the manifests, and plans. Call it every second, and after each change of a table. */
  update(): Promise<void> {
    this.#nextUpdate ??= this.#lastUpdate.then(async () => {
      this.#nextUpdate = null;
      const { hasScanned } = this.inventory;
      const changes = await this.inventory.follow();
      // An import at startup updates several times for each table, and learns nothing.
      if (!hasScanned && !this.inventory.hasScanned) return;
      this.#measures = null;
      this.#plan();
      this.changeCount += changes.added.length + changes.removed.length;
      if (this.inventory.hasScanned) this.ports.afterScan(changes);
    });
    this.#lastUpdate = this.#nextUpdate.catch(() => {});
    return this.#nextUpdate;
  }

  /** Like `update()`, and it waits until the files that may go have left the disk. */
  async updateAndDelete(): Promise<void> {
    await this.update();
    await this.until(() => this.isIdle("delete"));
  }

  /** Call it after a change of a record. */
  plan(): void {
    this.changeCount++;
    this.#plan();
  }

  #plan(): void {
    const { files, scan } = this.inventory;
    const nowMs = this.ports.clock.nowMs();
    const memory = this.ports.memory.levels();
    if (memory.limitBytes !== this.#limitBytes) {
      for (const file of files) file.at("read in").forget();
      this.#isLimitLowered ||= memory.limitBytes < this.#limitBytes;
      this.#limitBytes = memory.limitBytes;
    }
    const actions = plan({
      nowMs,
      isCluster: this.ports.group !== null,
      scan,
      files,
      memory,
      isLimitLowered: this.#isLimitLowered,
      measures: this.#measures,
      isRested: (kind) => this.isIdle(kind) && this.#lanes.get(kind)!.restEndsAtMs <= nowMs,
    });
    const byKind = Map.groupBy(actions, ({ kind }): ActionKind => kind);
    if (this.#measures !== null || !byKind.has("measure")) this.#isLimitLowered = false;
    for (const [kind, lane] of this.#lanes) lane.waiting = byKind.get(kind)?.reverse() ?? [];
    for (const kind of this.#lanes.keys()) this.#startWaiting(kind);
    this.#notify();
  }

  /** Whether an action of one of these kinds is running on a file, or waits for its turn. */
  isPlanned(file: FileRecord, ...kinds: ActionKind[]): boolean {
    return kinds.some((kind) =>
      file.at(kind).isRunning || this.#lanes.get(kind)!.waiting.some((it) => it.file === file)
    );
  }

  isIdle(kind: ActionKind): boolean {
    return this.#lanes.get(kind)!.runningCount === 0;
  }

  /** Asks `holds` after each change. Resolves to false after the timeout. */
  async until(holds: () => boolean, timeoutMs?: number): Promise<boolean> {
    if (holds()) return true;
    const late = timeoutMs === undefined
      ? []
      : [this.ports.clock.sleep(timeoutMs).then(() => true)];
    while (!holds()) {
      if (await Promise.race([this.#change.promise, ...late])) return holds();
    }
    return true;
  }

  async measure(): Promise<void> {
    const { memory, disk } = this.ports;
    const freeDiskBytes = await disk.freeBytes();
    this.#measures = { freeDiskBytes, unevictableBytes: await memory.unevictableBytes() };
  }

  #startWaiting(kind: ActionKind): void {
    const lane = this.#lanes.get(kind)!;
    while (lane.waiting.length > 0 && lane.runningCount < RULES[kind].runningMax) {
      this.#start(lane, lane.waiting.pop()!).catch(this.ports.fail);
    }
  }

  async #start(lane: Lane, action: Action): Promise<void> {
    const { kind, file } = action;
    const attempt = file?.at(kind);
    const { isAwaited = false } = attempt ?? {};
    lane.runningCount++;
    if (attempt !== undefined) attempt.isRunning = true;
    const problem = await this.run(this, action).then(
      () => null,
      (error) => TableError.from(error).message,
    );
    const nowMs = this.ports.clock.nowMs();
    lane.runningCount--;
    if (file !== undefined) this.#noteOutcome(kind, file, problem, nowMs);
    if (!isAwaited) {
      const restMs = RULES[kind].restMs?.(file?.bytes ?? 0) ?? 0;
      lane.restEndsAtMs = Math.max(lane.restEndsAtMs, nowMs - CATCH_UP_MS) + restMs;
    }
    // A routine check that finds something plans by itself.
    const isRoutine = RULES[kind].periodMs !== undefined && !isAwaited;
    const isLast = lane.waiting.length === 0 && !isRoutine &&
      (kind !== "give way" || lane.runningCount === 0);
    if (!isRoutine) this.changeCount++;
    if (isLast || kind === "measure") return this.#plan();
    this.#startWaiting(kind);
    this.#notify();
  }

  #noteOutcome(kind: ActionKind, file: FileRecord, problem: string | null, nowMs: number): void {
    const attempt = file.at(kind);
    const periodMs = RULES[kind].periodMs?.(file.bytes);
    // Nobody else hears that a replica cannot get an offered file.
    const matters = file.uses.length > 0 || kind === "download" && file.offer !== undefined;
    const isNews = matters && problem !== null && attempt.problem === null;
    const text = isNews ? FAILURE_TEXTS[kind]?.(file) : undefined;
    if (text !== undefined) this.ports.log("warning", `${text}: ${problem}`);
    attempt.isRunning = false;
    // A rewrite that has only found damage is still awaited.
    if (kind !== "rewrite" || problem !== null) attempt.isAwaited = false;
    attempt.problem = problem;
    if (periodMs !== undefined) attempt.dueAtMs = nowMs + periodMs;
    else if (problem !== null) attempt.postpone(nowMs);
  }

  #notify(): void {
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }
}
