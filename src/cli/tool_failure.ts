// The output interface and the error type of the command-line tools.

export const EXIT_USAGE = 2;

export interface ToolOutput {
  print(text: string): void;
  /** Reports a problem that does not fail the tool, in one line on standard error. */
  warn(message: string): void;
  /** The line width for help text. */
  readonly columns: number;
  /** Shows a progress line, replacing the previous one. Null if there is no terminal. */
  readonly progress: ((line: string) => void) | null;
}

/** Ends a tool with an exit code and a one-line message. Other errors end it with 1. */
export class ToolFailure extends Error {
  constructor(readonly exitCode: number, message: string) {
    super(message);
  }
}

/** Returns the result of `read`. If that throws, the error names `path`. */
export function reading<Result>(path: string, read: () => Result): Result {
  try {
    return read();
  } catch (cause) {
    throw new Error(`${path} cannot be read: ${(cause as Error).message}`, { cause });
  }
}
