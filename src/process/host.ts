// What the process learns from and tells the machine around it: cores, memory, environment
// variables, standard streams. The one file outside thread entries, cli and server that may use
// Deno's own functions for it; it must not know what the facts are used for.

import process from "node:process";
import { type HostFacts } from "../config/config.ts";
import { environmentSpellings, FLAG_NAMES } from "../config/flags.ts";

export const processId: number = Deno.pid;

/** `Linux x86_64`, for INFO's `os`; with its release where the permission is granted. */
export function systemName(): string {
  const name = Deno.build.os === "linux" ? "Linux" : Deno.build.os;
  let release = "";
  try {
    release = ` ${Deno.osRelease()}`;
  } catch {
    // Without --allow-sys=osRelease the name alone has to do.
  }
  return `${name}${release} ${Deno.build.arch}`;
}

/** Resident bytes of the whole process, all threads. */
export function residentBytes(): number {
  return Deno.memoryUsage().rss;
}

/** Time that the whole process has had on processors, all threads. */
export function cpuSeconds(): { readonly user: number; readonly system: number } {
  const { user, system } = process.cpuUsage();
  return { user: user / 1e6, system: system / 1e6 };
}

/** The share of one core above which the process counts as computing. */
const BUSY_SHARE_MIN = 0.05;

/** Returns a function that reports whether the process has been computing since its last call. */
export function createBusyTest(): () => boolean {
  let lastCpuMs = 0, lastMs = 0;
  return () => {
    const { user, system } = cpuSeconds(),
      cpuMs = (user + system) * 1000,
      nowMs = performance.now();
    const isBusy = cpuMs - lastCpuMs > (nowMs - lastMs) * BUSY_SHARE_MIN;
    lastCpuMs = cpuMs;
    lastMs = nowMs;
    return isBusy;
  };
}

/** Cores and memory that this process may use. Throws Deno's NotCapable without its permission. */
export function readHostFacts(): HostFacts {
  const totalBytes = Deno.systemMemoryInfo().total, constrainedBytes = process.constrainedMemory();
  return {
    coreCount: navigator.hardwareConcurrency,
    memoryBytes: grantedMemoryBytes(constrainedBytes, totalBytes),
    isLimitUnknown: constrainedBytes === 0 && CONTAINER_SIGNS.some(exists),
  };
}

/** What Docker, Podman and Kubernetes put into each container. */
const CONTAINER_SIGNS = [
  "/.dockerenv",
  "/run/.containerenv",
  "/var/run/secrets/kubernetes.io",
];

function exists(path: string): boolean {
  try {
    Deno.statSync(path);
    return true;
  } catch {
    return false;
  }
}

/** The cgroup's limit where it is one: 0 and what lies above the machine's memory stand for none. */
export function grantedMemoryBytes(constrainedBytes: number, totalBytes: number): number {
  return constrainedBytes > 0 && constrainedBytes < totalBytes ? constrainedBytes : totalBytes;
}

/** The variables that flags may come from, by their first names: serve may read no others than `MAYFLY_*`. */
export function readEnvironment(): Record<string, string | undefined> {
  return Object.fromEntries(FLAG_NAMES.map((flag) => {
    const names = environmentSpellings(flag), given = names.find((name) => readVariable(name));
    return [names[0], given === undefined ? undefined : readVariable(given)];
  }));
}

/** A variable's text; the sign for lost characters where it is none, because Deno's error shows what it holds. */
export function readVariable(name: string): string | undefined {
  try {
    return Deno.env.get(name);
  } catch (error) {
    if (error instanceof Deno.errors.InvalidData) return "\ufffd";
    throw error;
  }
}

/** The absolute form of an existing path, or the path itself on a file system that cannot resolve it. */
export function absolutePath(path: string): string {
  try {
    return Deno.realPathSync(path);
  } catch {
    return path;
  }
}

/** Whether somebody watches standard error. */
export function isTerminal(): boolean {
  return Deno.stderr.isTerminal();
}

export function writeStdout(text: string): void {
  writeAll(Deno.stdout, text);
}

/** Whole lines come out whole: one write where the system takes it at once. */
export function writeStderr(text: string): void {
  writeAll(Deno.stderr, text);
}

/** `writeStderr()` from one of the runtime's threads. */
export async function writeStderrAsync(text: string): Promise<void> {
  try {
    for (let rest = encoder.encode(text); rest.length > 0;) {
      const written = await Deno.stderr.write(rest);
      if (written <= 0) return;
      rest = rest.subarray(written);
    }
  } catch {
    // As in `writeAll()`.
  }
}

const encoder = new TextEncoder();

function writeAll(stream: { writeSync(bytes: Uint8Array): number }, text: string): void {
  let rest = encoder.encode(text);
  try {
    while (rest.length > 0) {
      const written = stream.writeSync(rest);
      if (written <= 0) return;
      rest = rest.subarray(written);
    }
  } catch {
    // Nobody reads any more, or the disk below is full: that must not stop a server.
  }
}
