// What a thread does with an error that nobody caught: main is told, in one line instead of Deno's own many, and ends
// the process.

/** The error with its stack, as far as it has one. */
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
