// Checks the folder of recordings and the patterns of `--proxy-ignore-text` before the server starts.
import { resolve } from "node:path";
import type { Config } from "../config/config.ts";
import type { Logger } from "../process/logger.ts";
import { EXIT_ENVIRONMENT } from "../process/supervisor.ts";
import { reasonOf } from "../runtime/file_errors.ts";
import { EXIT_USAGE, refuse } from "./process_exit.ts";

/** Creates a folder for recording. Exits if the folder or a pattern cannot be used. */
export async function checkRecordings(config: Config, logger: Logger): Promise<void> {
  if (config.recordings === null) return;
  const { mode } = config.recordings;
  const dir = resolve(config.recordings.dir);
  if (config.proxyIgnoredTexts.length > 0) await checkPatterns(config.proxyIgnoredTexts);
  try {
    if (mode !== "replay") {
      Deno.mkdirSync(dir, { recursive: true });
      Deno.removeSync(Deno.makeTempFileSync({ dir, suffix: ".tmp" }));
    }
    Deno.readDirSync(dir)[Symbol.iterator]().next();
  } catch (error) {
    const reason = error instanceof Deno.errors.NotFound ? "no such folder" : reasonOf(error);
    refuse(`cannot use --proxy-${mode} ${JSON.stringify(dir)}: ${reason}`, EXIT_ENVIRONMENT);
  }
  logger.info(
    mode === "replay"
      ? `proxy: replaying the prompts and answers in ${dir}; no model server is contacted`
      : `proxy: recording to ${dir}; its files hold prompts and answers, so review them before you commit them`,
  );
}

async function checkPatterns(sources: readonly string[]): Promise<void> {
  const { compilePattern } = await import("../config/text_patterns.ts");
  try {
    sources.forEach(compilePattern);
  } catch (error) {
    refuse(`--proxy-ignore-text ${(error as Error).message}`, EXIT_USAGE);
  }
}
