// Tracks the benchmark's child processes, so that none outlives it.

const STDERR_CHARACTERS_MAX = 4096;
const STDOUT_CHARACTERS_MAX = 1 << 20;
const TERM_GRACE_MS = 5000;

/** A child process. `end()` signals it and waits for it to exit. */
export interface Child {
  readonly pid: number;
  readonly exited: Promise<Deno.CommandStatus>;
  /** The last few kilobytes of standard error, for error texts. */
  stderrTail(): string;
  /** All of standard output once the process has ended. */
  stdoutText(): Promise<string>;
  /** Resolves with the first line of standard output, or null when the process ends without one. */
  firstLine(): Promise<string | null>;
  /** Writes all of `text` to standard input and closes it. */
  sendStdin(text: string): Promise<void>;
  /** Closes standard input, which ends the load generator's `hold` mode. */
  closeStdin(): Promise<void>;
  end(signal?: Deno.Signal): Promise<void>;
}

const running = new Map<number, Deno.ChildProcess>();

/** Kills all running children. It does not wait, so it is safe in a signal handler. */
export function killChildren(): void {
  for (const child of running.values()) {
    try {
      child.kill("SIGKILL");
    } catch {
      // It has already exited.
    }
  }
  running.clear();
}

/** Runs `work` with a new folder. However it ends, the children and the folder are removed. */
export async function withScratchDir(work: (scratchDir: string) => Promise<void>): Promise<void> {
  const scratchDir = Deno.makeTempDirSync({ prefix: "mayfly-bench-" });
  const end = (code: number) => {
    killChildren();
    Deno.removeSync(scratchDir, { recursive: true });
    Deno.exit(code);
  };
  Deno.addSignalListener("SIGINT", () => end(130));
  Deno.addSignalListener("SIGTERM", () => end(143));
  try {
    await work(scratchDir);
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    Deno.exitCode = 1;
  }
  end(Deno.exitCode);
}

/**
 * Starts `command`. Its output is drained into bounded buffers, since a full pipe would block it.
 */
export function startChild(
  command: string,
  args: readonly string[],
  options: { cwd?: string; keepStdout?: boolean; stdin?: boolean } = {},
): Child {
  const process = new Deno.Command(command, {
    args: [...args],
    stdin: options.stdin === true ? "piped" : "null",
    stdout: "piped",
    stderr: "piped",
    ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
  }).spawn();
  running.set(process.pid, process);
  const exited = process.status.then((status) => {
    running.delete(process.pid);
    return status;
  });

  let stderr = "";
  const stderrRead = drain(process.stderr, (text) => {
    stderr = (stderr + text).slice(-STDERR_CHARACTERS_MAX);
  });
  let stdout = "";
  let lineFound: (line: string | null) => void;
  const line = new Promise<string | null>((resolve) => lineFound = resolve);
  const stdoutRead = drain(process.stdout, (text) => {
    if (options.keepStdout !== true) return;
    if (stdout.length < STDOUT_CHARACTERS_MAX) stdout += text;
    const end = stdout.indexOf("\n");
    if (end >= 0) lineFound(stdout.slice(0, end));
  }).then(() => lineFound(null));

  return {
    pid: process.pid,
    exited,
    stderrTail: () => stderr.trim(),
    stdoutText: async () => {
      await Promise.all([stdoutRead, stderrRead]);
      return stdout;
    },
    firstLine: () => line,
    sendStdin: async (text) => {
      const writer = process.stdin.getWriter();
      // If the command exits before reading everything, its exit code reports why.
      await writer.write(new TextEncoder().encode(text)).then(() => writer.close()).catch(() => {});
    },
    closeStdin: () => process.stdin.close().catch(() => {}),
    end: async (signal: Deno.Signal = "SIGTERM") => {
      if (!running.has(process.pid)) return;
      try {
        process.kill(signal);
      } catch {
        // It has already exited.
      }
      const hard = setTimeout(() => {
        try {
          process.kill("SIGKILL");
        } catch {
          // It exited within the grace period.
        }
      }, TERM_GRACE_MS);
      await exited;
      clearTimeout(hard);
    },
  };
}

/** Runs a command for at most `secondsMax` and returns its standard output. Throws if it fails. */
export async function runChild(
  command: string,
  args: readonly string[],
  secondsMax: number,
  stdin = "",
): Promise<string> {
  const child = startChild(command, args, { keepStdout: true, stdin: stdin !== "" });
  if (stdin !== "") void child.sendStdin(stdin);
  const name = command.slice(command.lastIndexOf("/") + 1);
  let timedOut = false;
  const timer = setTimeout(() => {
    timedOut = true;
    void child.end("SIGKILL");
  }, secondsMax * 1000);
  try {
    const status = await child.exited;
    const text = await child.stdoutText();
    if (timedOut) throw new Error(`${name}: no end within ${secondsMax} s`);
    if (!status.success) {
      throw new Error(
        `${name}: exit code ${status.code}: ${child.stderrTail() || text.slice(-500)}`,
      );
    }
    return text;
  } finally {
    clearTimeout(timer);
  }
}

async function drain(
  stream: ReadableStream<Uint8Array>,
  take: (text: string) => void,
): Promise<void> {
  const decoder = new TextDecoder();
  try {
    for await (const chunk of stream) take(decoder.decode(chunk, { stream: true }));
  } catch {
    // The pipe broke when the process died. `exited` reports the status.
  }
}
