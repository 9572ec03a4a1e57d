// Reads a process's CPU time and resident memory, and the machine's steal time, from Linux's /proc.

// USER_HZ is 100 on every Linux that Deno runs on, whatever the kernel's own tick.
const TICK_US = 10_000;

/**
 * Returns the user and system CPU time of all threads and of the children that have ended, in
 * microseconds, from the text of /proc/<pid>/stat. Redis rewrites its AOF in a forked child.
 */
export function cpuUsFromStat(statText: string): number {
  const fields = statFields(statText);
  const userTicks = Number(fields[11]) + Number(fields[13]);
  const systemTicks = Number(fields[12]) + Number(fields[14]);
  if (!Number.isInteger(userTicks) || !Number.isInteger(systemTicks)) {
    throw new Error(`Cannot read a process's CPU time: received "${statText.slice(0, 200)}"`);
  }
  return (userTicks + systemTicks) * TICK_US;
}

function statFields(statText: string): string[] {
  // The command name may itself contain spaces and parentheses, so count from the last ")".
  return statText.slice(statText.lastIndexOf(")") + 2).trim().split(" ");
}

/** Resident bytes from the text of /proc/<pid>/status. */
export function rssBytesFromStatus(statusText: string): number {
  const match = /^VmRSS:\s+(\d+) kB$/m.exec(statusText);
  if (match === null) {
    throw new Error(`Cannot read a process's resident memory: received ${statusText.length} bytes`);
  }
  return Number(match[1]) * 1024;
}

/** Ticks of all cores together, from the first line of /proc/stat. */
export interface MachineTicks {
  readonly total: number;
  readonly steal: number;
}

/**
 * Parses /proc/stat. `total` leaves out guest time, which the kernel already counts as user time.
 */
export function machineTicksFromStat(statText: string): MachineTicks {
  const ticks = statText.split("\n", 1)[0].trim().split(/\s+/).slice(1, 9).map(Number);
  if (ticks.length < 8 || ticks.some(Number.isNaN)) {
    throw new Error(`Cannot read the machine's ticks: received "${statText.slice(0, 100)}"`);
  }
  return { total: ticks.reduce((sum, tick) => sum + tick, 0), steal: ticks[7] };
}

/** Returns the percentage of CPU time that the hypervisor stole between two readings. */
export function stealPercent(before: MachineTicks, after: MachineTicks): number {
  const total = after.total - before.total;
  return total > 0 ? (after.steal - before.steal) / total * 100 : 0;
}

/** Returns a process's CPU time so far, in µs. Throws if it has exited. */
export function processCpuUs(pid: number): number {
  return cpuUsFromStat(Deno.readTextFileSync(`/proc/${pid}/stat`));
}

/** Returns the contents of /proc/<pid>/task/<thread>/<file> for each thread, or the named ones. */
function threadFiles(pid: number, file: string, threadName?: RegExp): string[] {
  return [...Deno.readDirSync(`/proc/${pid}/task`)].flatMap(({ name }) => {
    try {
      const read = (file: string) => Deno.readTextFileSync(`/proc/${pid}/task/${name}/${file}`);
      return threadName?.test(read("comm")) === false ? [] : read(file);
    } catch {
      // The thread has just ended.
      return [];
    }
  });
}

/**
 * Like `processCpuUs()`, but exact. The kernel adds a thread's time when it goes to sleep, so this
 * waits up to a second until all threads sleep. Their background work is thereby included.
 */
export async function settledCpuUs(pid: number): Promise<number> {
  const isRunning = (stat: string) => stat[stat.lastIndexOf(")") + 2] === "R";
  for (const endAtMs = performance.now() + 1000; performance.now() < endAtMs;) {
    if (!threadFiles(pid, "stat").some(isRunning)) break;
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
  const fields = statFields(Deno.readTextFileSync(`/proc/${pid}/stat`));
  const childTicks = Number(fields[13]) + Number(fields[14]);
  return cpuClockUs(pid) + childTicks * TICK_US;
}

/** Reads a process's CPU clock. Unlike the files of its threads, it includes those that have ended. */
function cpuClockUs(pid: number): number {
  const libc = Deno.dlopen("libc.so.6", {
    clock_getcpuclockid: { parameters: ["i32", "buffer"], result: "i32" },
    clock_gettime: { parameters: ["i32", "buffer"], result: "i32" },
  });
  const clock = new Int32Array(1);
  const time = new BigInt64Array(2);
  const isRead = libc.symbols.clock_getcpuclockid(pid, clock) === 0 &&
    libc.symbols.clock_gettime(clock[0], time) === 0;
  libc.close();
  if (!isRead) throw new Error(`Cannot read the CPU clock of process ${pid}`);
  return Number(time[0]) * 1e6 + Number(time[1]) / 1000;
}

/** Returns the CPU time of V8's background threads, which compile code and help to collect garbage. */
export function compilerCpuUs(pid: number): number {
  return threadFiles(pid, "schedstat", /^V8/).reduce((sum, text) => sum + parseInt(text), 0) / 1000;
}

/** Returns a function that counts how often a process's living threads have gone to sleep since. */
export function wakeUpCounter(pid: number): () => number {
  const read = (): [threadId: string, count: number][] =>
    threadFiles(pid, "status").map((text) => [
      /^Pid:\s+(\d+)/m.exec(text)![1],
      Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(text)![1]),
    ]);
  const before = new Map(read());
  return () => read().reduce((sum, [id, count]) => sum + count - (before.get(id) ?? 0), 0);
}

/** Returns a process's resident memory in bytes. Throws if it has exited. */
export function processRssBytes(pid: number): number {
  return rssBytesFromStatus(Deno.readTextFileSync(`/proc/${pid}/status`));
}

export function machineTicks(): MachineTicks {
  return machineTicksFromStat(Deno.readTextFileSync("/proc/stat"));
}
