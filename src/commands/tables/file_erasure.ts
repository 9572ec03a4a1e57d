// TABLE.ERASE, which adds the rows to the erasure log, which hides them from all reads
// until their files are rewritten.
//
// The rows are looked up without a lock, a group of IDs at a time. Each group then runs as a command of
// its own, and starts again if a version has changed meanwhile. A transaction does both at once.
import { counted } from "../../config/counted.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import { RequestBatch } from "../../protocol/request_batch.ts";
import { resultOf, runNow, type WaitingWork } from "../../runtime/pacing.ts";
import { sleep } from "../../runtime/sleep.ts";
import { hasSameVersions, type Manifest } from "../../table_format/manifest.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { fillBatch } from "../context/loaded_arguments.ts";
import { ArgumentCopy } from "../rows/argument_copy.ts";
import { erasableManifest, FIRST_ID } from "./erasure_rules.ts";
import { ErasureSearch, type Findings } from "./erasure_search.ts";
import { hideRows, type Outcome } from "./row_hiding.ts";
import { type Change, replyAfter } from "./table_changes.ts";
import { tableLogLine } from "./table_log.ts";
import { areSettled } from "./table_settling.ts";
import { nameAt, TableStore } from "./table_store.ts";

/** A group that finds the log full waits this long for a rewrite. */
const FULL_WAIT_MS = 60_000;
const FULL_PAUSE_MS = 250;

interface Group {
  readonly findings: Findings;
  outcome: Outcome;
}

const groupBatch = new RequestBatch();
/** The group that `groupBatch` stands for. */
let runningGroup: Group | null = null;

/** TABLE.ERASE name IDS id [id ...] */
export const ERASE: Change = {
  prepare(c: CommandContext): boolean {
    if (c.batch === groupBatch) return true;
    const name = nameAt(c, 1);
    if (!c.argIs(2, "IDS")) throw TableError.of(SYNTAX);
    if (!areSettled(c, [name])) return false;
    if (c.isInTransaction) return true;
    replyAfter(c, new Erasure(c, true).inGroups());
    return false;
  },

  run(c: CommandContext): void {
    if (c.batch !== groupBatch) return new Erasure(c, false).atOnce(c);
    const outcome = hideRows(c, runningGroup!.findings);
    if (outcome === null) return;
    runningGroup!.outcome = outcome;
    c.reply.ok();
  },
};

/** One call. It stays valid while its command yields. */
class Erasure {
  readonly #c: Pick<CommandContext, "store" | "services" | "runners" | "session">;
  readonly #search: ErasureSearch;
  readonly #failures = new Map<number, string>();
  #count: number = 0;

  constructor(c: CommandContext, mayWait: boolean) {
    const { store, services, runners, session } = c;
    this.#c = { store, services, runners, session };
    this.#search = new ErasureSearch(
      services,
      nameAt(c, 1),
      new ArgumentCopy(c),
      mayWait,
    );
  }

  atOnce(c: CommandContext): void {
    const manifest = erasableManifest(TableStore.of(c), this.#search.name);
    const findings = runNow(this.#search.find(manifest, 0), c.services.reportAlive);
    const outcome = hideRows(c, findings);
    if (outcome === null) return;
    if (typeof outcome !== "number") throw this.#fullError();
    this.#add(findings, outcome);
    this.#log();
    c.reply.integer(this.#result());
  }

  *inGroups(): WaitingWork<Finish> {
    try {
      let findings = yield* this.#eraseGroup(0);
      while (!findings.isLast) findings = yield* this.#eraseGroup(findings.end);
    } finally {
      this.#log();
    }
    const count = this.#result();
    return (reply) => reply.integer(count);
  }

  *#eraseGroup(first: number): WaitingWork<Findings> {
    const { runners, session } = this.#c;
    const { clock } = runners;
    const { args } = this.#search;
    const words = Array.from({ length: FIRST_ID + 1 }, (_, i) => args.at(i));
    const givesUpAtMs = clock.nowMs() + FULL_WAIT_MS;
    while (true) {
      const group: Group = { findings: yield* this.#find(first), outcome: "outdated" };
      const error = yield* runners.runPart(session, () => {
        runningGroup = group;
        return fillBatch(groupBatch, words);
      });
      runningGroup = null;
      if (error !== null) throw TableError.of(error);
      if (typeof group.outcome === "number") {
        this.#add(group.findings, group.outcome);
        return group.findings;
      }
      if (group.outcome === "outdated") continue;
      if (clock.nowMs() >= givesUpAtMs) throw this.#fullError();
      yield* resultOf(sleep(FULL_PAUSE_MS));
    }
  }

  /** A failure counts only if its file is still the version's. */
  *#find(first: number): WaitingWork<Findings> {
    while (true) {
      const manifest = this.#manifest();
      try {
        return yield* this.#search.find(manifest, first);
      } catch (error) {
        TableError.from(error);
        if (hasSameVersions(manifest, this.#manifest())) throw error;
      }
    }
  }

  #manifest(): Manifest {
    const { store, services: { settings }, session, runners: { clock } } = this.#c;
    const database = settings.databaseAt(session.databaseNumber);
    return erasableManifest(new TableStore(store, database, clock.nowMs()), this.#search.name);
  }

  #add({ failures }: Findings, count: number): void {
    this.#count += count;
    for (const [number, reason] of failures) this.#failures.set(number, reason);
  }

  #log(): void {
    if (this.#count === 0) return;
    const { services, session } = this.#c;
    const text = `erased the rows of ${counted(this.#count, "ID")}`;
    services.log("info", tableLogLine(this.#search.name, session.databaseNumber, text));
  }

  /** Throws if a version may still have one of the rows. */
  #result(): number {
    const [reason] = this.#failures.values();
    if (reason === undefined) return this.#count;
    throw new TableError(
      `the erasure is incomplete: rows may remain in version ${
        [...this.#failures.keys()].join(", ")
      }, ` +
        `which should be dropped, because ${reason}`,
    );
  }

  #fullError(): TableError {
    return new TableError(
      `too many erased rows of the table '${this.#search.name}' wait for a rewrite, so this call has ` +
        `erased ${
          counted(this.#count, "ID")
        }: repeat it once mayfly table status shows no pending rewrite`,
    );
  }
}
