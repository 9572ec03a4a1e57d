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
  /** Ends the wait for the proxy's answers. Returns false if the server is not waiting for them. */
  endDrain(): boolean;
  /** Exits immediately. */
  end(exitCode: number): void;
  readonly logger: Logger;
}

/**
 * Installs the signal handlers. The first signal shuts down gracefully, and another one over a
 * second later exits immediately, unless it ends the wait for the proxy's answers. SIGHUP is
 * ignored, as in Redis.
 */
export function stopOnSignals({ stop, endDrain, end, logger }: StopSignalsOptions): void {
  let lastAtMs: number | null = null;
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    Deno.addSignalListener(signal, () => {
      const nowMs = performance.now();
      if (lastAtMs === null) stop(signal);
      else if (nowMs - lastAtMs < SAME_SIGNAL_MS) return;
      else if (!endDrain()) end(128 + SIGNAL_NUMBERS[signal]);
      lastAtMs = nowMs;
    });
  }
  Deno.addSignalListener(
    "SIGHUP",
    () => logger.info("SIGHUP is ignored; SIGTERM stops the server"),
  );
}
