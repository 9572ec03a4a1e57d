// The source layout rules: allowed imports, where host APIs may be used, file names and header
// comments. The checks are pure functions of the source text.

import { splitSource } from "./source_text.ts";

/** A source file. `path` is relative to the project root, with forward slashes. */
export interface SourceFile {
  readonly path: string;
  readonly text: string;
}

/** A rule violation. `line` starts at 1. */
export interface Offence {
  readonly path: string;
  readonly line: number;
  readonly what: string;
}

const REPLICATION_IMPORTS: readonly string[] = [
  "persistence",
  "store",
  "wal",
  "process",
  "config",
  "bytes",
];

/** The proxy's folders. Each may import only those that follow it. */
const PROXY_LAYERS: readonly string[] = [
  "proxy",
  "proxy/recordings", // recording and replaying a folder of answers
  "proxy/admission", // who may use the proxy, and which upstream a request goes to
  "proxy/front", // the listeners, HTTP/1 and HTTP/2
  "proxy/batches", // requests that are cached per input
  "proxy/answers", // requests that are cached whole
  "proxy/calls", // the state machine of a model call, and passing through
  "proxy/revalidation", // the warranties, checks and audits of old entries, and their TTLs
  "proxy/policy", // what may use the cache, hit and be stored
  "proxy/versions", // model versions
  "proxy/keys", // cache keys
  "proxy/content", // forms, gzip data and tensors
  "proxy/apis", // the table of APIs, and classifying a request
  "proxy/upstream", // connections to model servers
  "proxy/outcomes", // Cache-Status, counters and the log
  "proxy/store", // entries, and commands to the store
  "proxy/messages", // headers, bodies, JSON spans and errors
  "proxy/resources", // limits, memory budgets and timers
];
const PROXY_IMPORTS: readonly string[] = [
  "server",
  "engine",
  "telemetry",
  "process",
  "protocol",
  "config",
  "bytes",
  "runtime",
];

/**
 * The layers of `src/`, and the layers that each may import besides its own files. A layer is a
 * folder with its subfolders, except those that have an entry of their own.
 */
export const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  threads: [],
  startup: [
    "server",
    "disk_cache",
    "telemetry",
    "pubsub",
    "search",
    "persistence",
    "store",
    "wal",
    "process",
    "acl",
    "config",
    "runtime",
  ],
  cli: [
    "table_format",
    "startup",
    "telemetry",
    "cluster/migration",
    "search",
    "persistence",
    "store",
    "wal",
    "rdb",
    "process",
    "config",
    "bytes",
    "runtime",
  ],
  cluster: ["cluster/migration", "cluster/replication", "acl", ...REPLICATION_IMPORTS],
  "cluster/nats": ["cluster/migration", "cluster/replication", ...REPLICATION_IMPORTS],
  "cluster/migration": ["cluster/replication", "keyspace", ...REPLICATION_IMPORTS],
  "cluster/replication": REPLICATION_IMPORTS,
  "cluster/routing": [
    "acl",
    "cluster",
    "server",
    "engine",
    "commands",
    "pubsub",
    "process",
    "protocol",
    "config",
    "bytes",
  ],
  ...Object.fromEntries(
    PROXY_LAYERS.map((layer, i) => [layer, [...PROXY_LAYERS.slice(i + 1), ...PROXY_IMPORTS]]),
  ),
  table_storage: [
    "server",
    "table_format",
    "engine",
    "commands",
    "telemetry",
    "store",
    "wal",
    "process",
    "config",
    "bytes",
    "runtime",
  ],
  dashboard: ["commands", "telemetry", "store", "process", "config", "bytes"],
  server: [
    "dashboard",
    "table_format",
    "engine",
    "commands",
    "pubsub",
    "telemetry",
    "store",
    "wal",
    "process",
    "protocol",
    "acl",
    "config",
    "bytes",
    "runtime",
  ],
  engine: [
    "commands",
    "disk_cache",
    "keyspace",
    "pubsub",
    "search",
    "telemetry",
    "scripts",
    "store",
    "process",
    "acl",
    "config",
    "bytes",
  ],
  commands: [
    "table_format",
    "disk_cache",
    "json",
    "keyspace",
    "pubsub",
    "search",
    "telemetry",
    "store",
    "rdb",
    "process",
    "acl",
    "config",
    "bytes",
  ],
  disk_cache: ["store", "telemetry", "config", "bytes", "runtime"],
  keyspace: ["disk_cache", "store", "rdb", "config", "bytes"],
  pubsub: ["telemetry", "store", "process", "config", "bytes"],
  search: ["json", "store", "wal", "config", "bytes"],
  json: ["bytes"],
  table_format: ["config", "bytes"],
  telemetry: ["store", "process", "config", "bytes"],
  persistence: ["store", "wal", "config", "bytes"],
  store: ["config", "bytes"],
  process: ["config", "bytes"],
  scripts: ["config", "bytes"],
  acl: ["bytes"],
  protocol: ["bytes"],
  rdb: ["bytes"],
  bytes: ["runtime"],
  wal: ["bytes"],
  config: [],
  runtime: [],
};

/** Files directly in `src/` that any folder may import, and that import nothing from `src/`. */
const ROOT_LEAVES: readonly string[] = ["limits.ts", "clock.ts", "session.ts", "version.ts"]
  .map((name) => `src/${name}`);

/**
 * The files for platform differences, scheduling, closing, late imports and hash seeds. Every file
 * may import them, even ROOT_LEAVES.
 */
const PORTABILITY_FILES: readonly string[] = [
  "environment.ts",
  "hash_seed.ts",
  "file_table.ts",
  "late_import.ts",
  "pacing.ts",
  "platform.ts",
  "quiet_close.ts",
  "seqlock.ts",
  "shared_lock.ts",
  "sleep.ts",
  "backoff.ts",
  "second_timer.ts",
  "stopwatch.ts",
  "id_map.ts",
  "runtime_work.ts",
  "shared_text.ts",
  "trial_allocation.ts",
]
  .map((name) => `src/runtime/${name}`);

/**
 * The files of `protocol` and `wal` that the layers in SEAM_USERS may import: interfaces, and the
 * ring that the engine appends to, with its shared state. Additions should be deliberate.
 */
const SEAMS: ReadonlySet<string> = new Set([
  "src/protocol/error_replies.ts",
  "src/protocol/key_spec.ts",
  "src/protocol/reply_writer.ts",
  "src/protocol/request_batch.ts",
  "src/wal/effect_kinds.ts",
  "src/wal/effects.ts",
  "src/wal/wal_state.ts",
  "src/wal/ring.ts",
]);
const SEAM_USERS: readonly string[] = [
  "engine",
  "commands",
  "keyspace",
  "disk_cache",
  "telemetry",
  "scripts",
  "acl",
];

/** Wire format files, which import nothing, and the other layers that may import each of them. */
const WIRE_FORMATS: Readonly<Record<string, readonly string[]>> = {
  "src/cluster/bigint_json.ts": ["cluster/nats", "cluster/migration"],
  "src/cluster/node_command.ts": ["cluster/nats", "server"],
};

/** The entry modules of threads, which may import anything. */
const THREAD_ENTRY = /^src\/(?:main|threads\/\w+_thread)\.ts$/;
const STORE_INTERFACE = "src/store/store.ts";
/** Lets the main thread reserve the store's memory without loading the rest of the store. */
const STORE_MEMORY = "src/store/store_memory.ts";

/** Files other than thread entries that may use `Deno` and Node's system modules. */
const HOST_FILES: readonly string[] = [
  "src/bytes/digest.ts",
  "src/disk_cache/cache_file.ts",
  "src/process/host.ts",
  "src/process/stop_signals.ts",
  "src/wal/disk/disk.ts",
  "src/wal/disk/disk_space.ts",
];
const HOST_FOLDERS: readonly string[] = [
  "cli",
  "startup",
  "server",
  "proxy",
  "runtime",
  "table_storage/disk",
].map((
  name,
) => `src/${name}/`);
const HOST_MODULES =
  /^node:(?:fs|net|os|process|child_process|worker_threads|http2?|https|dgram|tls|dns)(?:\/|$)/;

const ADAPTER_FOLDER = "src/runtime/node/";
const ADAPTER_INTERFACE = "src/runtime/adapter.ts";
/** The ways to find out which runtime runs the code. */
const RUNTIME_QUESTIONS =
  /\bmayflyAdapter\b|\bprocess\.(?:versions?|release|execPath)\b|\btypeof Deno\b(?!\.)|\bglobalThis\.Deno\b|\bDeno\.(?:version|internal)\b|\bruntimeName\s*(?:\.|[!=]==)/g;
/** Checks that Deno is new enough. The adapter names the version that it implements. */
const VERSION_CHECKER = "src/main.ts";

const VAGUE_NAMES = /^(?:index|util|utils|helper|helpers|type|types|common|misc)$/;
/** Markers of unfinished work. They are concatenated, so that this file passes its own rule. */
const UNFINISHED_MARKER = new RegExp(
  `\\b(?:${["TO" + "DO", "FIX" + "ME", "X".repeat(3)].join("|")})\\b`,
);

const IMPORTS = /(?:\bfrom\s*|\bimport\s*(?:\(\s*)?)(["'])((?:(?!\1)[^\\\n])+)\1/g;

/** Returns all violations, ordered by file and line, followed by import cycles. */
export function layoutOffences(files: readonly SourceFile[]): Offence[] {
  const uncommentedSources: SourceFile[] = [];
  const each = files.flatMap((file) => {
    const found = [...nameOffences(file), ...textOffences(file), ...openingOffences(file)];
    if (file.path.startsWith("src/")) {
      const { code, uncommented } = splitSource(file.text);
      uncommentedSources.push({ path: file.path, text: uncommented });
      found.push(...hostOffences(file, code), ...importOffences(file, uncommented));
      found.push(...runtimeOffences(file, code));
      const what = locationOffence(file.path);
      if (what !== null) found.push({ path: file.path, line: 1, what });
    } else if (file.path.startsWith("tools/")) found.push(...toolOffences(file));
    return found.sort((a, b) => a.line - b.line);
  });
  return [...each, ...cycleOffences(uncommentedSources)];
}

function nameOffences({ path }: SourceFile): Offence[] {
  const found: Offence[] = [];
  for (const part of path.split("/")) {
    const stem = part.replace(/\.[a-z0-9]+$/, "");
    if (!/^[a-z][a-z0-9]*(?:_[a-z0-9]+)*$/.test(stem)) {
      found.push({ path, line: 1, what: `name is not snake_case: ${part}` });
    }
    if (VAGUE_NAMES.test(stem)) found.push({ path, line: 1, what: `name says nothing: ${part}` });
    if (UNFINISHED_MARKER.test(stem.toUpperCase().replaceAll("_", " "))) {
      found.push({ path, line: 1, what: `name of unfinished work: ${part}` });
    }
  }
  return found;
}

function textOffences({ path, text }: SourceFile): Offence[] {
  return text.split("\n").flatMap((line, index) => {
    const word = UNFINISHED_MARKER.exec(line);
    return word === null ? [] : [{ path, line: index + 1, what: `unfinished: ${word[0]}` }];
  });
}

function openingOffences({ path, text }: SourceFile): Offence[] {
  if (!path.endsWith(".ts") || /^(?:\/\/|\/\*\*?\s) *\S/.test(text)) return [];
  return [{ path, line: 1, what: "does not open with a comment that says what it is" }];
}

function hostOffences({ path }: SourceFile, code: string): Offence[] {
  if (mayUseHost(path)) return [];
  return [...code.matchAll(/\bDeno\b/g)].map((match) => ({
    path,
    line: lineAt(code, match.index),
    what: "Deno in a file that may not reach the machine",
  }));
}

function runtimeOffences({ path }: SourceFile, code: string): Offence[] {
  if (path.startsWith("src/runtime/")) return [];
  return [...code.matchAll(RUNTIME_QUESTIONS)]
    .filter(([text]) => path !== VERSION_CHECKER || text !== "Deno.version")
    .map(({ index }) => ({ path, line: lineAt(code, index), what: "asks which runtime it is on" }));
}

function mayUseHost(path: string): boolean {
  return THREAD_ENTRY.test(path) || HOST_FILES.includes(path) ||
    HOST_FOLDERS.some((folder) => path.startsWith(folder));
}

function importOffences({ path }: SourceFile, uncommented: string): Offence[] {
  const found: Offence[] = [];
  for (const match of uncommented.matchAll(IMPORTS)) {
    const what = importOffence(path, match[2]!);
    if (what !== null) found.push({ path, line: lineAt(uncommented, match.index), what });
  }
  return found;
}

/** Tests import tools, so tools may not import tests. */
function toolOffences({ path, text }: SourceFile): Offence[] {
  const { uncommented } = splitSource(text);
  return [...uncommented.matchAll(IMPORTS)]
    .filter((match) => resolved(path, match[2]!).startsWith("tests/"))
    .map(({ index }) => ({
      path,
      line: lineAt(uncommented, index),
      what: "a tool imports a test",
    }));
}

/** Returns why `path` may not import `specifier`, or null if it may. */
function importOffence(path: string, specifier: string): string | null {
  if (!specifier.startsWith(".")) {
    if (HOST_MODULES.test(specifier) && !mayUseHost(path)) {
      return `${specifier} reaches the machine, which this file may not`;
    }
    return /^(?:npm|jsr|https?|file):/.test(specifier)
      ? `${specifier} goes around the import map of deno.json`
      : null;
  }
  const target = resolved(path, specifier);
  if (!target.startsWith("src/")) return `imports ${target}, which is outside src/`;
  if (target.startsWith(ADAPTER_FOLDER) && !path.startsWith(ADAPTER_FOLDER)) {
    return `imports ${target}: Deno must never load the adapter`;
  }
  if (target === ADAPTER_INTERFACE && !path.startsWith("src/runtime/")) {
    return `imports ${target}: only src/runtime may ask which runtime it is on`;
  }
  if (THREAD_ENTRY.test(path) || PORTABILITY_FILES.includes(target)) return null;
  if (path in WIRE_FORMATS) return `imports ${target}: it imports nothing`;
  const from = layerOf(path), to = layerOf(target);
  if (from === "") {
    return ROOT_LEAVES.includes(path) ? `imports ${target}: it imports nothing` : null;
  }
  if (ROOT_LEAVES.includes(target)) return null;
  if (to === "store" && from !== "store" && target !== STORE_INTERFACE && target !== STORE_MEMORY) {
    return `imports ${target}: ${STORE_INTERFACE} is the store's only public interface`;
  }
  if (from === to || MAY_IMPORT[from]?.includes(to) === true) return null;
  if (WIRE_FORMATS[target]?.includes(from) === true) return null;
  if (SEAMS.has(target) && SEAM_USERS.includes(from)) return null;
  return `imports ${target}: ${from} may not import ${to === "" ? "an entry" : to}`;
}

/**
 * Returns the innermost folder of `path` that is a layer, else its top folder, or "" in the root.
 */
function layerOf(path: string): string {
  const folders = path.split("/").slice(1, -1);
  while (folders.length > 1 && !(folders.join("/") in MAY_IMPORT)) folders.pop();
  return folders.join("/");
}

/**
 * Returns why a file is misplaced, or null. The root is only for `main.ts` and ROOT_LEAVES.
 */
function locationOffence(path: string): string | null {
  const folder = layerOf(path);
  if (folder !== "") return folder in MAY_IMPORT ? null : "its folder is not in the layout";
  return THREAD_ENTRY.test(path) || ROOT_LEAVES.includes(path)
    ? null
    : "the root of src/ holds main, limits, clock, session and version alone";
}

/**
 * Finds import cycles in `src/`, including type imports. Each is reported once, at its first file.
 */
function cycleOffences(uncommentedSources: readonly SourceFile[]): Offence[] {
  const imports = new Map(
    uncommentedSources.map(({ path, text }) => {
      const targets = [...text.matchAll(IMPORTS)]
        .filter((match) => match[2]!.startsWith("."));
      return [path, targets.map((match) => resolved(path, match[2]!))] as const;
    }),
  );
  const found: Offence[] = [];
  const done = new Set<string>();
  const walk = (path: string, trail: readonly string[]) => {
    const begin = trail.indexOf(path);
    if (begin >= 0) {
      const cycle = [...trail.slice(begin), path].join(" -> ");
      found.push({ path: trail[begin]!, line: 1, what: `imports go in a circle: ${cycle}` });
    }
    if (begin >= 0 || done.has(path)) return;
    for (const target of imports.get(path) ?? []) walk(target, [...trail, path]);
    done.add(path);
  };
  for (const path of imports.keys()) walk(path, []);
  return found;
}

function resolved(path: string, specifier: string): string {
  const parts = path.split("/").slice(0, -1);
  for (const part of specifier.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== ".") parts.push(part);
  }
  return parts.join("/");
}

function lineAt(text: string, index: number): number {
  return text.slice(0, index).split("\n").length;
}
