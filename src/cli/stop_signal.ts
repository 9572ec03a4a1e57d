// Lets a tool finish its work in order after Ctrl-C or SIGTERM.

/**
 * Signals within this time count as one, because a terminal and a task runner may both deliver the
 * same Ctrl-C. A later signal ends the tool at once.
 */
const SAME_SIGNAL_MS = 1000;
const EXIT_INTERRUPTED = 130;

/** Calls `stop` for a signal, until the result is disposed of. */
export function onStopSignal(stop: () => void): Disposable {
  const signals: Deno.Signal[] = Deno.build.os === "windows" ? ["SIGINT"] : ["SIGINT", "SIGTERM"];
  let firstAtMs: number | undefined;
  const listener = () => {
    firstAtMs ??= performance.now();
    if (performance.now() - firstAtMs > SAME_SIGNAL_MS) Deno.exit(EXIT_INTERRUPTED);
    stop();
  };
  for (const signal of signals) Deno.addSignalListener(signal, listener);
  return { [Symbol.dispose]: () => signals.forEach((s) => Deno.removeSignalListener(s, listener)) };
}
