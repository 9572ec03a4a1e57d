// The part of `mayfly import` that handles append-only files.
import { counted } from "../../config/counted.ts";
import type { Endpoint } from "../client/connection.ts";
import { ToolFailure, type ToolOutput } from "../tool_failure.ts";
import { findAofFiles } from "./aof_files.ts";
import { importAof } from "./aof_import.ts";
import { ProgressLine } from "./progress_line.ts";

const EXIT_FAILED = 1;

/**
 * Imports `source` and returns true if it is an append-only directory or file. `isFiltered` says
 * whether --match or --db was given.
 */
export async function importIfAppendOnly(
  source: string,
  endpoint: Endpoint,
  isFiltered: boolean,
  output: ToolOutput,
): Promise<boolean> {
  const paths = /^rediss?:\/\//.test(source) ? null : filesOf(source);
  if (paths === null) return false;
  if (isFiltered) {
    throw new ToolFailure(EXIT_FAILED, "--match and --db cannot be used with append-only files");
  }
  const line = new ProgressLine(output.progress);
  const { keys, isTruncated, failed } = await importAof(
    paths,
    endpoint,
    (count) => line.report(count),
  ).finally(() => line.clear());
  const lines = [
    `${source}: ${counted(keys, "key")} imported from ${counted(paths.length, "file")} in ${
      line.seconds.toFixed(2)
    } s`,
    ...isTruncated ? ["  the last write is incomplete and was skipped, as Redis does"] : [],
    ...failed.lines(),
  ];
  output.print(`${lines.join("\n")}\n`);
  if (failed.count > 0) {
    throw new ToolFailure(EXIT_FAILED, `${counted(failed.count, "command")} failed`);
  }
  return true;
}

function filesOf(source: string): string[] | null {
  try {
    return findAofFiles(source);
  } catch (error) {
    throw new ToolFailure(EXIT_FAILED, `${source} cannot be read: ${(error as Error).message}`);
  }
}
