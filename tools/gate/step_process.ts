// Runs one step of the test runner in its own process group, with a time limit and bounded output.

/** How a step's process ended. `output` interleaves standard output and standard error. */
export interface StepOutcome {
  readonly exitCode: number;
  readonly output: string;
  readonly timedOut: boolean;
}

/** A step normally prints a few kilobytes. Runaway output is truncated at this size. */
const OUTPUT_BYTES_MAX = 8 << 20;

const IS_WINDOWS = Deno.build.os === "windows";

/** Runs its arguments, and then prints their CPU time, which includes that of their children. */
const TIMED_SHELL = [
  "sh",
  "-c",
  '"$@"; status=$?; echo; echo CPU time:; times; exit $status',
  "sh",
];

const running = new Set<number>();

/**
 * Runs Deno with `args` and the extra variables in `env`. After `timeoutMs`, kills it and all its
 * children. A failing step does not throw. With `isTimed`, `cpuSecondsOf()` accepts the outcome.
 */
export async function runStep(
  args: readonly string[],
  env: Readonly<Record<string, string>>,
  timeoutMs: number,
  isTimed = false,
): Promise<StepOutcome> {
  const [program, ...rest] = [...isTimed ? TIMED_SHELL : [], Deno.execPath(), ...args];
  const child = new Deno.Command(program, {
    args: rest,
    env: { ...env, NO_COLOR: "1" },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
    // The step gets its own process group, so that any servers that a test leaves behind are killed
    // with it.
    detached: !IS_WINDOWS,
  }).spawn();
  running.add(child.pid);
  let timedOut = false;
  const timer = setTimeout(() => {
    timedOut = true;
    killGroup(child.pid);
  }, timeoutMs);
  const collected: Uint8Array[] = [];
  const budget = { bytes: OUTPUT_BYTES_MAX };
  const drained = Promise.all([
    drain(child.stdout, collected, budget),
    drain(child.stderr, collected, budget),
  ]);
  const status = await child.status;
  clearTimeout(timer);
  // Stray children would hold the pipes open. Windows cannot kill the tree of an exited process.
  if (!IS_WINDOWS) killGroup(child.pid);
  running.delete(child.pid);
  await drained;
  const text = await new Blob(collected as BlobPart[]).text();
  const cut = budget.bytes <= 0 ? `\n[output cut after ${OUTPUT_BYTES_MAX} bytes]\n` : "";
  return { exitCode: status.code, output: text + cut, timedOut };
}

export function cpuSecondsOf({ output }: StepOutcome): number {
  const times = output.slice(output.lastIndexOf("CPU time:")).matchAll(/(\d+)m([\d.]+)s/g);
  return times.reduce(
    (sum, [, minutes, seconds]) => sum + Number(minutes) * 60 + Number(seconds),
    0,
  );
}

/** Kills every running step, for the runner's signal handlers. */
export function killRunningSteps(): void {
  for (const pid of running) killGroup(pid);
}

function killGroup(pid: number): void {
  if (IS_WINDOWS) {
    const args = ["/pid", String(pid), "/t", "/f"];
    new Deno.Command("taskkill", { args, stdout: "null", stderr: "null" }).outputSync();
    return;
  }
  try {
    Deno.kill(-pid, "SIGKILL");
  } catch (error) {
    if (error instanceof Deno.errors.NotFound || error instanceof TypeError) return;
    // macOS returns EPERM for a group that contains only zombies.
    if (error instanceof Deno.errors.PermissionDenied) return;
    if (error instanceof Error && /ESRCH|No such process/.test(error.message)) return;
    throw error;
  }
}

async function drain(
  stream: ReadableStream<Uint8Array>,
  into: Uint8Array[],
  budget: { bytes: number },
): Promise<void> {
  for await (const chunk of stream) {
    if (budget.bytes > 0) into.push(chunk.subarray(0, budget.bytes));
    budget.bytes -= chunk.byteLength;
  }
}
