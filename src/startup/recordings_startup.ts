// Checks the folder of `--proxy-record` or `--proxy-replay` before the server starts.
import { resolve } from "node:path";
import type { Config } from "../config/config.ts";
import type { Logger } from "../process/logger.ts";
import { EXIT_ENVIRONMENT } from "../process/supervisor.ts";
import { reasonOf } from "../runtime/file_errors.ts";
import { refuse } from "./process_exit.ts";

/** Creates a folder for recording. Exits if the folder cannot be used. */
export function checkRecordings({ recordings }: Config, logger: Logger): void {
  if (recordings === null) return;
  const { mode } = recordings, dir = resolve(recordings.dir);
  try {
    if (mode === "record") {
      Deno.mkdirSync(dir, { recursive: true });
      Deno.removeSync(Deno.makeTempFileSync({ dir, suffix: ".tmp" }));
    }
    Deno.readDirSync(dir)[Symbol.iterator]().next();
  } catch (error) {
    const reason = error instanceof Deno.errors.NotFound ? "no such folder" : reasonOf(error);
    refuse(`cannot use --proxy-${mode} ${JSON.stringify(dir)}: ${reason}`, EXIT_ENVIRONMENT);
  }
  logger.info(
    mode === "record"
      ? `proxy: recording to ${dir}; its files hold prompts and answers, so review them before you commit them`
      : `proxy: replaying the prompts and answers in ${dir}; no model server is contacted`,
  );
}
