// All that a server knows of one file of a table.
import { tableLogLine } from "../../commands/tables/table_log.ts";
import { fileNameOf } from "../../table_format/file_format.ts";
import { type ActionKind, Attempt } from "./attempt.ts";
import type { Use } from "./ports.ts";

/** A damaged copy has bad pages. An unreadable one has vanished, or has a bad footer. */
export type CopyState = "absent" | "partial" | "unchecked" | "intact" | "damaged" | "unreadable";
export type StoredState = "unknown" | "absent" | "partial" | "complete" | "damaged";
/** A file that is ahead is in memory before it is served. */
export type MemoryState = "none" | "reading in" | "ahead" | "resident";

/** It keeps a file until a complete scan of the manifests has begun after its time. */
export interface Pin {
  readonly reason: "load" | "rewrite" | "download" | "conversion" | "offer" | "backup" | "new";
  untilMs: number;
}

export interface Offer extends Pin {
  readonly reason: "offer";
  /** The group whose storage has the file. */
  readonly group: number;
  /** Whether the primary must put it into JetStream now. */
  readonly needsUpload: boolean;
  readonly willBeServed: boolean;
}

export class FileRecord {
  readonly fileName: string;
  /** The versions that name it. A copied manifest gives it several. */
  uses: readonly Use[] = [];
  isServed: boolean = false;
  /** The version that hides erased rows of it. */
  erasingUse: Use | undefined = undefined;
  /** It outlasts the version, for the server log. */
  lastUse: Use | null = null;
  pins: readonly Pin[] = [];
  /** The copy on this server's disk. */
  copy: CopyState = "absent";
  /** It changes when a download replaces the copy. */
  copyNumber: number = 0;
  badPageCount: number = 0;
  /** The copy in JetStream, and when that last changed. */
  stored: StoredState = "absent";
  storedAtMs: number = 0;
  /** Whether this node has removed a damaged copy from JetStream. */
  wasPurged: boolean = false;
  memory: MemoryState = "none";
  /** The memory that the file which it replaces had. */
  inheritedBytes: number = 0;
  /** The primary's term in which a load created it. */
  term: string | null = null;
  readonly #attempts: Partial<Record<ActionKind, Attempt>> = {};

  /** `name` is empty for a copy in JetStream whose table is unknown. */
  constructor(readonly name: string, readonly id: string, public bytes: number) {
    this.fileName = fileNameOf(name, id);
  }

  get isFinished(): boolean {
    return this.copy !== "absent" && this.copy !== "partial";
  }

  get isBad(): boolean {
    return this.copy === "damaged" || this.copy === "unreadable";
  }

  get offer(): Offer | undefined {
    return this.pins.find((pin): pin is Offer => pin.reason === "offer");
  }

  /** Why this node lacks it, if its download has failed. */
  get downloadProblem(): string | null {
    return this.isFinished ? null : this.at("download").problem;
  }

  /** Why it lacks an intact one, if JetStream may have that. */
  get transferProblem(): string | null {
    const mayBeRepaired = this.isBad && this.stored === "complete";
    return mayBeRepaired ? this.at("repair").problem : this.downloadProblem;
  }

  /** Why it still has erased rows, if a step of its rewrite has failed. */
  get rewriteProblem(): string | null {
    return this.erasingUse === undefined
      ? null
      : this.at("rewrite").problem ?? this.transferProblem;
  }

  at(kind: ActionKind): Attempt {
    this.#attempts[kind] ??= new Attempt(kind);
    return this.#attempts[kind];
  }

  /** Replaces any other pin with that reason. */
  pin(pin: Pin | Offer): void {
    this.unpin(pin.reason);
    this.pins = [pin, ...this.pins];
  }

  unpin(reason: Pin["reason"]): void {
    this.pins = this.pins.filter((pin) => pin.reason !== reason);
  }

  setStored(stored: StoredState, nowMs: number): void {
    if (stored === this.stored) return;
    this.stored = stored;
    this.storedAtMs = nowMs;
    if (stored !== "complete") return;
    this.at("download").dueAtMs = 0;
    const repair = this.at("repair");
    if (repair.problem !== null) repair.forget();
  }

  /** Returns a line of the server log. `text` continues "version 7". */
  logLine(text: string): string {
    if (this.lastUse === null) return `the file ${this.fileName} ${text}`;
    return this.tableLine(`version ${this.lastUse.version.number} ${text}`);
  }

  tableLine(text: string): string {
    return tableLogLine(this.name, this.lastUse!.table.database, text);
  }
}
