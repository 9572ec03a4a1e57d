// Reports a thread's uncaught errors to the main thread, which logs one line and exits.

/** Returns the error's stack, or else its message. */
export function failureText(error: unknown): string {
  const text = error instanceof Error ? error.stack ?? error.message : String(error);
  // The runtime quotes a request's invalid URL, which may hold credentials.
  return text.replace(/Invalid URL: .*/, "Invalid URL");
}

/** Whether the error needs a trace. Deno's own functions also throw a TypeError for bad input. */
export function isBug(error: unknown): boolean {
  const topFrame = /^ {4}at .*/m.exec(failureText(error))?.[0] ?? "";
  return (error instanceof TypeError || error instanceof ReferenceError) &&
    topFrame.includes("file:");
}

/** Describes an error that a thread could not report itself. Only its top frame is known. */
export function errorEventText({ message, filename, lineno, colno }: ErrorEvent): string {
  return message.split("\n")[0] + (filename ? `\n    at ${filename}:${lineno}:${colno}` : "");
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
