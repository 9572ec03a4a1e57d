// The main thread's log stream, and the ways in which the process ends.
import { writeStderr, writeStderrAsync } from "../process/host.ts";
import { openLogOutput } from "../process/log_output.ts";
import { LogStream } from "../process/log_stream.ts";
import { type LogRecord, singleLine } from "../process/logger.ts";
import { EXIT_BROKEN_INVARIANT, EXIT_ENVIRONMENT } from "../process/supervisor.ts";
import { failureText } from "../process/thread_failure.ts";
import { withSourceTrace } from "./source_trace.ts";
import { endProcess } from "./traced_exit.ts";

export const EXIT_USAGE = 2;

export const logStream = new LogStream({ writeSync: writeStderr, write: writeStderrAsync });

/**
 * Whether the log format is JSON. Set as soon as the flags are read, so that a failed start is
 * logged as JSON too.
 */
let isLogJson = false;

export function setFatalLogFormat(format: unknown): void {
  isLogJson = format === "json";
}

/** Returns the function that writes the records of all threads. */
export function openServerLog(format: "text" | "json"): (record: LogRecord) => void {
  const write = openLogOutput(format, (line) => logStream.write(line));
  return (record) => write({ ...record, message: withSourceTrace(record.message) });
}

function logFatal(text: string): void {
  if (!isLogJson) return logStream.write(`mayfly: ${singleLine(withSourceTrace(text))}\n`);
  const writeRecord = openServerLog("json");
  writeRecord({ level: "error", source: "main", message: text, fields: {}, atMs: Date.now() });
}

/** Refuses to start with one line on standard error. */
export function refuse(text: string, exitCode: number): never {
  logFatal(text);
  Deno.exit(exitCode);
}

/** Ends a running server once its last log lines are written. */
export function exit(exitCode: number): void {
  void logStream.flush().then(() => endProcess(exitCode));
}

/**
 * Logs an uncaught error in one line, and exits with a code that distinguishes bugs from misuse.
 */
export function exitOnUncaughtError(error: unknown): void {
  const denied = error instanceof Deno.errors.NotCapable;
  logFatal(denied ? String(error) : failureText(error));
  exit(denied ? EXIT_ENVIRONMENT : EXIT_BROKEN_INVARIANT);
}
