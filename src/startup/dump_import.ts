// Imports the RDB file that a server finds in its data directory at startup. A server that cannot load
// the data of Redis there refuses to start, because its first write would make it ignore that data.
import { join, resolve } from "node:path";
import { type Config } from "../config/config.ts";
import { LogThreads } from "../process/wal_threads.ts";
import { Logger } from "../process/logger.ts";
import { EXIT_ENVIRONMENT, Supervisor } from "../process/supervisor.ts";
import { forgetImport, isImported, retireDump } from "./imported_dump.ts";
import {
  beginImport,
  discardImport,
  endImport,
  hasOwnData,
  lastWriteAtMs,
  modifiedAtMs,
} from "./startup_import.ts";
import { counted } from "../config/counted.ts";
import { refuse } from "./process_exit.ts";
import { findRedisData, namesIn, type RedisData } from "./redis_data.ts";

/** Returns the RDB file to import, or null. Exits if data of Redis would be ignored wrongly. */
export function planImport(config: Config, logger: Logger): string | null {
  const { isPersistent, cluster, fileParameters } = config;
  const dataDir = resolve(config.dataDir);
  const named = (name: string, usual: string): string =>
    fileParameters.findLast((each) => each.name === name)?.text ?? usual;
  const dump = named("dbfilename", "dump.rdb");
  const appendOnlyFile = named("appendfilename", "appendonly.aof");
  const ownsDirectory = isPersistent || cluster !== null;
  try {
    if (ownsDirectory) discardImport(dataDir);
    const names = namesIn(dataDir);
    // A node that has run before gets its data from its shard group.
    if (cluster !== null && names.includes("cluster") || hasOwnData(dataDir)) {
      if (names.includes(dump)) return planBesideData(dataDir, join(dataDir, dump), config, logger);
      if (isPersistent) forgetImport(dataDir);
      return null;
    }
    const found = findRedisData(dataDir, { dump, appendOnlyFile });
    if (found === null) return null;
    if (found.kind !== "dump" || cluster !== null) {
      refuse(refusalOf(found, config), EXIT_ENVIRONMENT);
    }
    if (isPersistent) beginImport(dataDir, found.path);
    return found.path;
  } catch (error) {
    refuse(
      `--data-dir ${config.dataDir} cannot be used: ${(error as Error).message}`,
      EXIT_ENVIRONMENT,
    );
  }
}

/** Like `planImport()`, for a dump in a directory that has data of its own. */
function planBesideData(
  directory: string,
  path: string,
  config: Config,
  logger: Logger,
): string | null {
  const wasImported = isImported(directory, path);
  if (wasImported && config.isPersistent) {
    retireDump(directory, path, logger);
    return null;
  }
  const steps = `start mayfly with ${importSteps(path, config)}`;
  if (config.cluster !== null || wasImported || modifiedAtMs(path) <= lastWriteAtMs(directory)) {
    logger.warning(
      `${path} is ignored, because the directory has data of mayfly. It is never updated, so it ` +
        `is no current backup: move it away. To import it, ${steps}`,
    );
    return null;
  }
  // Without persistence, the WAL is neither loaded nor changed.
  if (!config.isPersistent) return path;
  const reason = "it is newer than the data that mayfly has in this directory";
  const restore = "move it into an empty --data-dir, and start mayfly there";
  refuse(notImported(path, reason, restore), EXIT_ENVIRONMENT);
}

/** Imports the file, and with a `log` writes the first snapshot. Only then is the server ready. */
export async function runImport(
  path: string,
  config: Config,
  supervisor: Supervisor,
  log: LogThreads | null,
  logger: Logger,
): Promise<void> {
  logger.info(`importing ${path}`);
  const { keys, warnings, error } = await supervisor.importFile(path);
  // The marker stays, so the next start discards the keys that were stored.
  if (error !== null) return supervisor.fail(failureOf(path, error, config), EXIT_ENVIRONMENT);
  const failure = await log?.snapshot() ?? null;
  if (failure !== null) {
    return supervisor.fail(`cannot write a snapshot of ${path}: ${failure}`, EXIT_ENVIRONMENT);
  }
  const future = log === null ? ", which each start without persistence loads" : "";
  if (log !== null) endImport(config.dataDir);
  logger.info(`imported ${counted(keys, "key")} from ${path}${future}`);
  if (log !== null) retireDump(resolve(config.dataDir), path, logger);
  for (const line of warnings) logger.warning(`${path}: ${line.trim()}`);
  supervisor.loaded();
}

function refusalOf({ path, kind }: RedisData, config: Config): string {
  if (kind === "dump" || kind === "other dump") {
    const reason = kind === "dump"
      ? "a cluster node loads no dump at startup"
      : "it does not have the name of dbfilename";
    return notImported(path, reason, `start mayfly with ${importSteps(path, config)}`);
  }
  // `mayfly import` knows a single append-only file by its extension.
  const source = kind === "append-only file" && !path.endsWith(".aof") ? `${path}.aof` : path;
  const link = source === path ? "" : `link ${source} to it, `;
  const steps = `${link}start a standalone mayfly with ${importSteps(source, config)}`;
  return notImported(path, "append-only files are not loaded at startup", steps);
}

function failureOf(path: string, error: string, config: Config): string {
  const unreadable = `${path} cannot be read: `;
  if (error.startsWith(unreadable)) {
    const steps = "replace it with a sound copy, or move it away and copy the keys of a running " +
      "Redis with: mayfly import redis://HOST:PORT";
    return notImported(path, error.slice(unreadable.length), steps);
  }
  const steps = `start mayfly with ${importSteps(path, config)}`;
  // The reply's own remedies include eviction, which an import never uses.
  return /": OOM /.test(error)
    ? notImported(
      path,
      "it does not fit in memory (OOM)",
      "raise --maxmemory and start again, or " +
        `start mayfly with enough memory and ${importSteps(path, config)}`,
    )
    : notImported(path, error, steps);
}

function notImported(path: string, reason: string, steps: string): string {
  return `${path} was not imported: ${reason}. To start without it, move it away. To import it, ${steps}`;
}

function importSteps(path: string, { port }: Config): string {
  const word = /^[\w./:@%+=,\\-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
  return `an empty --data-dir, and run: mayfly import ${word}${
    port === null ? "" : ` --port ${port}`
  }`;
}
