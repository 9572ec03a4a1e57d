// Formats server log records as lines of text or JSON, on the main thread.
//
// A logging library would take 3 MB for these few rules.

import { type LogRecord, singleLine } from "./logger.ts";

/** The level names that log collectors expect. */
const LEVELS_IN_JSON = { debug: "DEBUG", info: "INFO", warning: "WARN", error: "ERROR" } as const;

/** Returns a function that writes a record. `write` gets one whole line and must not throw. */
export function openLogOutput(
  format: "text" | "json",
  write: (line: string) => void,
): (record: LogRecord) => void {
  const toLine = format === "json" ? jsonLine : textLine;
  return (record) => write(`${toLine(record)}\n`);
}

function jsonLine({ level, source, message, fields, atMs }: LogRecord): string {
  return JSON.stringify({
    "@timestamp": new Date(atMs).toISOString(),
    level: LEVELS_IN_JSON[level],
    message,
    logger: source,
    ...fields,
  });
}

/** Formats a record as `2026-01-02T03:04:05.678Z INFO    main: client refused reason=full`. */
function textLine({ level, source, message, fields, atMs }: LogRecord): string {
  const facts = Object.entries(fields).map(([name, value]) => ` ${name}=${fieldText(value)}`);
  const time = new Date(atMs).toISOString(), word = level.toUpperCase().padEnd(7);
  return singleLine(`${time} ${word} ${source}: ${message}${facts.join("")}`);
}

/** Formats a field's value, with quotes if a space or a quote would make the line ambiguous. */
function fieldText(value: string | number | boolean): string {
  const text = String(value);
  return /^[^\s"=]+$/.test(text) ? text : JSON.stringify(text);
}
