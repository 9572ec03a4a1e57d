// The flags that Deno runs the server with, in the tasks, the npm package, the executable, tests
// and benchmarks.

import { fileURLToPath } from "node:url";

/** The folder of deno.json, with a trailing separator. */
export const ROOT: string = fileURLToPath(new URL("../../", import.meta.url));

/**
 * V8 counts the store's reserved addresses against twice the heap limit, and beyond that collects after
 * every few megabytes. These flags raise only that multiple: the first makes V8 read the second.
 */
const GLOBAL_LIMIT_FLAGS: readonly string[] = [
  "--enforce-global-heap-limit",
  "--maximum-global-heap-limit-factor=65536",
];

/**
 * V8 shrinks the heap of a quiet thread twice in a row, although the second time frees only 0.3 MB.
 * It also waits 30 s after a start, when clients have arrived.
 */
const MEMORY_REDUCER_FLAGS: readonly string[] = [
  "--memory-reducer-gc-count=1",
  "--gc-memory-reducer-start-delay-ms=6000",
  "--memory-reducer-delay-ms=3000",
];

/** The V8 options of every runtime. */
const COMMON_V8_FLAGS: readonly string[] = [
  // A small young generation saves memory in every busy thread. With 1 MiB, a miss of the proxy
  // takes a third more CPU. With 4 MiB, a full server of 128 MB barely fits into 256 MiB.
  "--max-semi-space-size=2",
  // Waking helper threads costs more than they save on so small a generation.
  "--no-parallel-scavenge",
  // After a hundred lasting connections, V8 would allocate all later ones in the old generation.
  "--no-allocation-site-pretenuring",
  // Without this flag, each large memory reservation causes a full collection in every thread.
  "--incremental-marking-soft-trigger=90",
  // Without this flag, a command that has not run for a while must be compiled again.
  "--no-flush-bytecode",
  // Lets a quiet worker collect its garbage and release the memory; see
  // src/runtime/heap_release.ts.
  "--expose-gc",
  // More inlining saves CPU.
  "--max-inlined-bytecode-size=1500",
  "--max-inlined-bytecode-size-cumulative=4000",
];

/** Deno's V8 options. They are passed on the command line, because deno.json has no field for them. */
export const V8_FLAGS: readonly string[] = [
  ...COMMON_V8_FLAGS,
  ...GLOBAL_LIMIT_FLAGS,
  ...MEMORY_REDUCER_FLAGS,
];
/**
 * The V8 of Node.js 26 lacks GLOBAL_LIMIT_FLAGS. It collects once in each thread that opens a
 * WebAssembly memory of more than half the heap limit. Only a heap limit of several times the
 * machine's memory would prevent that, so a start pays for these collections.
 */
export const NODE_V8_FLAGS: readonly string[] = [...COMMON_V8_FLAGS, ...MEMORY_REDUCER_FLAGS];
export const V8_ARGUMENT: string = `--v8-flags=${V8_FLAGS.join(",")}`;

/**
 * Lets the server list its allowed variables, to find misspelled ones. In deno.json, this would keep
 * an old Deno from running any task, and thus from reporting its version.
 */
export const IGNORE_ENV_ARGUMENT = "--ignore-env";

/** For each permission, the granted values, or true for all. */
export type PermissionSet = Readonly<Record<string, true | readonly string[]>>;

/** Returns the permission set `server` of deno.json, which the tasks select with `-P`. */
export function serverPermissions(): PermissionSet {
  return JSON.parse(Deno.readTextFileSync(`${ROOT}deno.json`)).permissions.server;
}

/**
 * Returns the arguments of `deno run` or `deno compile` that precede the entry module. They need no
 * deno.json.
 */
export function runtimeFlags(): string[] {
  const permissions = Object.entries(serverPermissions())
    .map(([name, values]) => `--allow-${name}${values === true ? "" : `=${values.join(",")}`}`);
  // Without `--unstable-no-legacy-abort`, a request's signal also aborts after a successful
  // response, with a warning.
  const unstable = ["--unstable-net", "--unstable-no-legacy-abort"];
  return [V8_ARGUMENT, ...unstable, ...permissions, IGNORE_ENV_ARGUMENT];
}

/** Returns Deno's arguments before the entry module, for a bundle outside a checkout. */
export function denoRunArguments(): string[] {
  return ["run", "--no-config", ...runtimeFlags()];
}
