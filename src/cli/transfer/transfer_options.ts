// The flags that select what `mayfly import` and `mayfly export` transfer.
import { type Command, InvalidArgumentError } from "commander";
import { addClientOptions, type ClientOptions, integerParser } from "../client/client_options.ts";
import type { SkippedPart } from "./import_source.ts";
import { DATABASE_MAX } from "./server_source.ts";

export interface TransferOptions extends ClientOptions {
  readonly match?: string;
  readonly db?: number;
  readonly skip?: readonly SkippedPart[];
}

/** `parts` lists the values that `--skip` accepts, and `databaseHelp` describes `--db`. */
export function addTransferOptions(
  command: Command,
  parts: readonly SkippedPart[],
  databaseHelp: string = "only this database",
): Command {
  const parseParts = (text: string, earlier: readonly SkippedPart[] = []): SkippedPart[] => {
    const named = text.split(",") as SkippedPart[];
    if (named.every((part) => parts.includes(part))) return [...earlier, ...named];
    throw new InvalidArgumentError(`It must be a comma-separated list of ${parts.join(", ")}.`);
  };
  return addClientOptions(command)
    .option("--match <pattern>", "only keys that match this glob pattern")
    .option("--db <number>", databaseHelp, integerParser(0, DATABASE_MAX))
    .option("--skip <parts>", `leave out without failing: ${parts.join(", ")}`, parseParts);
}
