// Reports a thread's uncaught errors to the main thread, which logs one line and exits.

/** Returns the error's stack, or else its message. */
export function failureText(error: unknown): string {
  return error instanceof Error ? error.stack ?? error.message : String(error);
}

/** Calls `report` for each uncaught error of this thread, unless `handle` returns true for it. */
export function reportFailures(
  report: (text: string) => void,
  handle: (error: unknown) => boolean = () => false,
): void {
  addEventListener("error", (event) => {
    event.preventDefault();
    if (!handle(event.error)) report(failureText(event.error));
  });
  addEventListener("unhandledrejection", (event) => {
    event.preventDefault();
    if (!handle(event.reason)) report(failureText(event.reason));
  });
}
