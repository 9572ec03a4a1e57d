// Deno's members for the process: arguments, environment, standard streams, signals and exit.
import os from "node:os";
import process from "node:process";
import { isMainThread } from "node:worker_threads";
import { TESTED_VERSION } from "../deno_version.ts";
import { ffiProblem, processFunction } from "./ffi.ts";
import { NodeFile } from "./file.ts";
import { dispatchUnload } from "./global_scope.ts";

const SYSTEM_NAMES: Readonly<Record<string, string>> = { win32: "windows", sunos: "solaris" };
const ARCHITECTURE_NAMES: Readonly<Record<string, string>> = { x64: "x86_64", arm64: "aarch64" };

export const PROCESS_MEMBERS = {
  args: process.argv.slice(2),
  pid: process.pid,
  version: { deno: TESTED_VERSION },
  build: {
    os: (SYSTEM_NAMES[process.platform] ?? process.platform) as typeof Deno.build.os,
    arch: (ARCHITECTURE_NAMES[process.arch] ?? process.arch) as typeof Deno.build.arch,
    standalone: false,
  },
  env: {
    get: (name: string): string | undefined => process.env[name],
    toObject: (): Record<string, string> => ({ ...process.env as Record<string, string> }),
  },
  // Node's own streams would buffer without a limit, and make a pipe non-blocking.
  stdin: new NodeFile(0),
  stdout: new NodeFile(1),
  stderr: new NodeFile(2),
  consoleSize,
  osRelease: os.release,
  systemMemoryInfo: (): Pick<Deno.SystemMemoryInfo, "total"> => ({ total: os.totalmem() }),
  memoryUsage,
  unrefTimer: (timer: number | NodeJS.Timeout): void => process.unref(timer),
  addSignalListener: (signal: Deno.Signal, listener: () => void): void =>
    void process.on(signal, listener),
  removeSignalListener: (signal: Deno.Signal, listener: () => void): void =>
    void process.off(signal, listener),
  get exitCode(): number {
    return Number(process.exitCode ?? 0);
  },
  set exitCode(exitCode: number) {
    process.exitCode = exitCode;
  },
  exit,
};

function consoleSize(): { columns: number; rows: number } {
  const { stdout, stderr } = PROCESS_MEMBERS;
  if (!stdout.isTerminal() && !stderr.isTerminal()) throw new Error("There is no terminal");
  const { columns, rows } = stdout.isTerminal() ? process.stdout : process.stderr;
  return { columns, rows };
}

function memoryUsage(): Deno.MemoryUsage {
  try {
    return process.memoryUsage();
  } catch {
    // The resident size is read from a file, which needs a free descriptor.
    const heap = process.getBuiltinModule("node:v8").getHeapStatistics();
    const { total_heap_size: heapTotal, used_heap_size: heapUsed } = heap;
    return { rss: 0, heapTotal, heapUsed, external: heap.external_memory };
  }
}

/**
 * Ends the process at once. `process.exit()` waits for the other threads, although one may be blocked
 * by a disk that hangs, or by a log that nobody reads.
 */
function exit(exitCode: number = PROCESS_MEMBERS.exitCode): never {
  process.exitCode = exitCode;
  dispatchUnload();
  if (isMainThread && ffiProblem === null && process.platform !== "win32") {
    processFunction("_exit", ["i32"], "void")(exitCode);
  }
  return process.exit(exitCode);
}
