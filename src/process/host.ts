// The process's environment: cores, memory, environment variables and standard streams. Outside the
// thread entry points, `cli/` and `server/`, only this file may use Deno's APIs for them.

import process from "node:process";
import { type HostFacts } from "../config/config.ts";
import { environmentSpellings, FLAG_NAMES } from "../config/flags.ts";

export const processId: number = Deno.pid;

/** Returns INFO's `os`, such as `Linux x86_64`, with the kernel version if it may be read. */
export function systemName(): string {
  const name = Deno.build.os === "linux" ? "Linux" : Deno.build.os;
  let release = "";
  try {
    release = ` ${Deno.osRelease()}`;
  } catch {
    // Without --allow-sys=osRelease, omit the kernel version.
  }
  return `${name}${release} ${Deno.build.arch}`;
}

/** How long a reading of resident memory is reused. It takes 10 µs. Redis reuses it for 100 ms. */
const RESIDENT_AGE_MS_MAX = 10;
const resident = { bytes: 0, readAtMs: -Infinity };

export function residentBytes(): number {
  const nowMs = performance.now();
  if (nowMs - resident.readAtMs > RESIDENT_AGE_MS_MAX) {
    resident.bytes = Deno.memoryUsage().rss;
    resident.readAtMs = nowMs;
  }
  return resident.bytes;
}

/** Returns the CPU time of all threads. */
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

/** Returns the cores and memory available. Throws NotCapable if the permission is missing. */
export function readHostFacts(): HostFacts {
  const totalBytes = Deno.systemMemoryInfo().total, constrainedBytes = process.constrainedMemory();
  return {
    coreCount: navigator.hardwareConcurrency,
    memoryBytes: grantedMemoryBytes(constrainedBytes, totalBytes),
    isLimitUnknown: constrainedBytes === 0 && CONTAINER_MARKERS.some(exists),
  };
}

/** Files that Docker, Podman and Kubernetes create in each container. */
const CONTAINER_MARKERS = [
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

/** Returns the cgroup's limit, or the machine's memory if that limit is 0 or larger. */
export function grantedMemoryBytes(constrainedBytes: number, totalBytes: number): number {
  return constrainedBytes > 0 && constrainedBytes < totalBytes ? constrainedBytes : totalBytes;
}

/** Reads the flags' variables, keyed by their primary names. `serve` may only read `MAYFLY_*`. */
export function readEnvironment(): Record<string, string | undefined> {
  return Object.fromEntries(FLAG_NAMES.map((flag) => {
    const names = environmentSpellings(flag), values = names.map(readVariable);
    return [names[0], values.find(Boolean) ?? values.find((value) => value === "")];
  }));
}

/** The tools share the server's permission set, and only they read AWS's keys and profiles for S3. */
export function revokeAwsAccess(): void {
  for (const variable of ["AWS_*", "HOME"]) Deno.permissions.revokeSync({ name: "env", variable });
  for (const kind of ["homedir", "uid", "ca"] as const) {
    Deno.permissions.revokeSync({ name: "sys", kind });
  }
}

/**
 * Lists the variables that may be read, which needs `--ignore-env` or access to all of them. The list
 * omits values that are not UTF-8, so settings must be read by name.
 */
export function listEnvironment(): Record<string, string> {
  if (Deno.permissions.querySync({ name: "env" }).state === "prompt") return {};
  try {
    return Deno.env.toObject();
  } catch {
    return {};
  }
}

/**
 * Reads an environment variable. Returns U+FFFD if it is not valid Unicode, because Deno's error
 * message would reveal the value.
 */
export function readVariable(name: string): string | undefined {
  try {
    return Deno.env.get(name);
  } catch (error) {
    if (error instanceof Deno.errors.InvalidData) return "\ufffd";
    throw error;
  }
}

/**
 * Returns the absolute form of an existing path, or the path itself on a file system that cannot
 * resolve it.
 */
export function absolutePath(path: string): string {
  try {
    return Deno.realPathSync(path);
  } catch {
    return path;
  }
}

/** Whether standard error is a terminal. */
export function isTerminal(): boolean {
  return Deno.stderr.isTerminal();
}

export function writeStdout(text: string): void {
  writeAll(Deno.stdout, text);
}

/**
 * Writes to standard error, in a single write if the system accepts it, so that lines are not
 * interleaved.
 */
export function writeStderr(text: string): void {
  writeAll(Deno.stderr, text);
}

/**
 * Writes to standard error from one of the runtime's background threads, so that the caller never
 * blocks.
 */
export async function writeStderrAsync(text: string): Promise<void> {
  try {
    for (let rest = encoder.encode(text); rest.length > 0;) {
      const written = await Deno.stderr.write(rest);
      if (written <= 0) return;
      rest = rest.subarray(written);
    }
  } catch {
    // A closed pipe or a full disk must not stop the server.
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
    // A closed pipe or a full disk must not stop the server.
  }
}
