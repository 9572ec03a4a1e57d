// The figures of the tables that this server reports, which one worker publishes for all scrapes.
import { TABLE_LABEL_BYTES_MAX, TABLES_REPORTED_MAX } from "../limits.ts";
import { SharedText } from "../runtime/shared_text.ts";

/** The most that a table's JSON takes beside its name. */
const FIGURES_BYTES_MAX = 384;

/** The members that describe the served version are null if there is none. */
export interface TableFigures {
  readonly name: string;
  /** The database's number as clients see it. */
  readonly database: number;
  readonly version: number | null;
  /** A Unix time. */
  readonly loadedAtMs: number | null;
  readonly rowCount: number | null;
  readonly bytes: number | null;
  /** Both are null if the versions are strings. */
  readonly isResident: boolean | null;
  readonly diskBytes: number | null;
  readonly pendingRewrites: number;
  readonly hasFailedRewrite: boolean;
  readonly maxAgeS: number | null;
  /** Null until the pages have been checked. */
  readonly isDamaged: boolean | null;
  readonly isAbandoned: boolean;
}

export function createTableFiguresMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(TABLES_REPORTED_MAX * (TABLE_LABEL_BYTES_MAX + FIGURES_BYTES_MAX));
}

export class SharedTableFigures {
  readonly #text: SharedText;
  #version: number = 0;
  #tables: readonly TableFigures[] = [];

  constructor(memory: SharedArrayBuffer) {
    this.#text = new SharedText(memory, 0, memory.byteLength);
  }

  read(): readonly TableFigures[] {
    if (this.#text.version === this.#version) return this.#tables;
    const { text, version } = this.#text.read();
    this.#version = version;
    this.#tables = JSON.parse(text);
    return this.#tables;
  }

  write(tables: readonly TableFigures[]): void {
    const text = JSON.stringify(tables);
    this.#text.change((before) => before === text ? null : text);
  }
}
