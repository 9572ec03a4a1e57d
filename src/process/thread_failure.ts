// Reports a thread's uncaught errors to the main thread, which logs one line and exits.

/** Returns the error's stack, or else its message. */
export function failureText(error: unknown): string {
  return error instanceof Error ? error.stack ?? error.message : String(error);
}

/** Calls `tell` for each uncaught error of this thread, unless `handle` returns true for it. */
export function tellFailures(
  tell: (text: string) => void,
  handle: (error: unknown) => boolean = () => false,
): void {
  addEventListener("error", (event) => {
    event.preventDefault();
    if (!handle(event.error)) tell(failureText(event.error));
  });
  addEventListener("unhandledrejection", (event) => {
    event.preventDefault();
    if (!handle(event.reason)) tell(failureText(event.reason));
  });
}
