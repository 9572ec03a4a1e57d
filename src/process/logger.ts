// The server log's levels, records and logger. Workers post their records to the main thread, which
// writes them, so that no worker blocks on a slow reader of the log.

import { LOG_LEVELS, type LogLevel } from "../config/flags.ts";

/** Structured fields. In text lines, they are truncated and control characters are escaped. */
export type LogFields = Readonly<Record<string, string | number | boolean>>;

export interface LogRecord {
  readonly level: LogLevel;
  /** The thread, such as `main` or `worker 0`. */
  readonly source: string;
  readonly message: string;
  readonly fields: LogFields;
  /** Unix time. */
  readonly atMs: number;
}

export interface LoggerOptions {
  readonly source: string;
  /** Called for every record, so that CONFIG SET loglevel applies immediately. */
  readonly lowestLevel: () => LogLevel;
  /** Must not throw. */
  readonly emit: (record: LogRecord) => void;
  readonly nowMs?: () => number;
}

export class Logger {
  readonly #options: LoggerOptions;

  constructor(options: LoggerOptions) {
    this.#options = options;
  }

  debug(message: string, fields: LogFields = {}): void {
    this.#log("debug", message, fields);
  }
  info(message: string, fields: LogFields = {}): void {
    this.#log("info", message, fields);
  }
  warning(message: string, fields: LogFields = {}): void {
    this.#log("warning", message, fields);
  }
  error(message: string, fields: LogFields = {}): void {
    this.#log("error", message, fields);
  }

  #log(level: LogLevel, message: string, fields: LogFields): void {
    const { source, lowestLevel, emit, nowMs = Date.now } = this.#options;
    if (LOG_LEVELS.indexOf(level) < LOG_LEVELS.indexOf(lowestLevel())) return;
    emit({ level, source, message, fields, atMs: nowMs() });
  }
}

/**
 * Creates a logger that posts records to the main thread. A record is dropped if `reserveSlot`
 * (`Settings.reserveLogLine`) finds the queue full. The next record that is sent reports the count
 * as `droppedBefore`.
 */
export function createWorkerLogger(
  source: string,
  lowestLevel: () => LogLevel,
  reserveSlot: () => boolean,
  post: (message: { readonly type: "log"; readonly record: LogRecord }) => void,
): Logger {
  let dropped = 0;
  const emit = (record: LogRecord) => {
    if (!reserveSlot()) {
      dropped++;
      return;
    }
    const fields = dropped === 0 ? record.fields : { ...record.fields, droppedBefore: dropped };
    dropped = 0;
    post({ type: "log", record: { ...record, fields } });
  };
  return new Logger({ source, lowestLevel, emit });
}

/** Redirects this thread's console to the server log, which formats it and never blocks. */
export function captureConsole(log: (text: string) => void): void {
  for (const method of ["debug", "log", "info", "warn", "error"] as const) {
    console[method] = (...values: unknown[]) => log(singleLine(values.join(" ")));
  }
}

/** Truncates `text` to 2,000 characters, and escapes control characters as `\n` or `\xNN`. */
export function singleLine(text: string): string {
  const bounded = text.length > 2000 ? `${text.slice(0, 2000)}...` : text;
  return bounded.replace(
    // deno-lint-ignore no-control-regex
    /[\x00-\x1f\x7f-\x9f\u2028\u2029]/g,
    (character) =>
      character === "\n" ? "\\n" : `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`,
  );
}
