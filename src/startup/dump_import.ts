// Imports the RDB file that a server finds in its data directory at startup.
import { type Config } from "../config/config.ts";
import { LogThreads } from "../process/wal_threads.ts";
import { Logger } from "../process/logger.ts";
import { EXIT_ENVIRONMENT, Supervisor } from "../process/supervisor.ts";
import { beginImport, endImport, type ImportPlan, notImportedWarning } from "./startup_import.ts";
import { counted } from "../config/counted.ts";
import { refuse } from "./process_exit.ts";

/** Returns the RDB file to import if the data directory has one and no data of its own, or null. */
export function planImport({ dataDir, fileParameters }: Config, logger: Logger): string | null {
  const named = (name: string, usual: string) =>
    fileParameters.findLast((each) => each.name === name)?.text ?? usual;
  const appendOnly = [
    named("appenddirname", "appendonlydir"),
    named("appendfilename", "appendonly.aof"),
  ];
  let plan: ImportPlan;
  try {
    plan = beginImport(dataDir, { dump: named("dbfilename", "dump.rdb"), appendOnly });
  } catch (error) {
    refuse(`--data-dir ${dataDir} cannot be used: ${(error as Error).message}`, EXIT_ENVIRONMENT);
  }
  if (plan === null || plan.obstacle === null) return plan?.path ?? null;
  logger.warning(notImportedWarning(plan.path, plan.obstacle));
  return null;
}

/** Imports the file and writes the first snapshot. Only then is the server ready. */
export async function runImport(
  path: string,
  { dataDir }: Config,
  supervisor: Supervisor,
  log: LogThreads,
  logger: Logger,
): Promise<void> {
  logger.info(`importing ${path}`);
  const { keys, warnings, error } = await supervisor.importFile(path),
    failure = await log.snapshot();
  if (failure !== null) {
    return supervisor.fail(`cannot write a snapshot of ${path}: ${failure}`, EXIT_ENVIRONMENT);
  }
  endImport(dataDir);
  if (error === null) {
    logger.info(`imported ${counted(keys, "key")} from ${path}, which is no longer used`);
    for (const line of warnings) logger.warning(`${path}: ${line.trim()}`);
  } else logger.warning(notImportedWarning(path, error));
  supervisor.loaded();
}
