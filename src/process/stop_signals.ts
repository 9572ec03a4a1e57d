// Signal handling: SIGINT and SIGTERM shut the server down, and SIGHUP does not.
import type { Logger } from "./logger.ts";

const SIGNAL_NUMBERS = { SIGINT: 2, SIGTERM: 15 } as const;
/**
 * One Ctrl-C may arrive twice: the terminal signals the whole process group, and a parent such as
 * `npx` forwards its own signal.
 */
const SAME_SIGNAL_MS = 1000;

export interface StopSignalsOptions {
  /** Shuts down gracefully. */
  stop(signal: string): void;
  /** Exits immediately. */
  end(exitCode: number): void;
  readonly logger: Logger;
}

/**
 * Installs the signal handlers. The first signal shuts down gracefully, and another one over a
 * second later exits immediately. SIGHUP is ignored, as in Redis.
 */
export function stopOnSignals({ stop, end, logger }: StopSignalsOptions): void {
  let firstAtMs: number | null = null;
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    Deno.addSignalListener(signal, () => {
      const nowMs = performance.now();
      if (firstAtMs !== null) {
        if (nowMs - firstAtMs >= SAME_SIGNAL_MS) end(128 + SIGNAL_NUMBERS[signal]);
        return;
      }
      firstAtMs = nowMs;
      stop(signal);
    });
  }
  Deno.addSignalListener(
    "SIGHUP",
    () => logger.info("SIGHUP is ignored; SIGTERM stops the server"),
  );
}
