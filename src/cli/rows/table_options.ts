// The flags of `mayfly import` for a Parquet table.
import { type Command, InvalidArgumentError, Option } from "commander";
import { type ClientOptions, integerParser, timeParser } from "../client/client_options.ts";
import { EXIT_USAGE, ToolFailure } from "../tool_failure.ts";
import { allowOption, type CheckOptions, forceOption, IMPORT_CHECKS } from "./allowed_checks.ts";
import { KeyTemplate } from "./key_template.ts";

export interface TableOptions extends ClientOptions, CheckOptions {
  readonly key?: KeyTemplate;
  readonly columns?: readonly string[];
  readonly latest?: readonly string[];
  readonly replace: boolean;
  /** In seconds. */
  readonly ttl?: number;
  /** In rows per second. */
  readonly rate?: number;
  readonly prune?: true;
  readonly verify?: true;
  readonly db?: number;
}

export const TTL_SECONDS_MAX = 100 * 365 * 86_400;
const RATE_MAX = 1_000_000_000;
const HELP_GROUP = "Flags for Parquet:";
const FLAGS_FOR_KEYS: readonly string[] = ["--match", "--skip", "--follow", "--ttl-tolerance"];

/** `\,` is a comma in a name. */
export function parseNames(text: string, earlier: readonly string[] = []): string[] {
  return [...earlier, ...text.split(/(?<!\\),/).map((name) => name.replaceAll("\\,", ","))];
}

export function columnsOption(): Option {
  return new Option("--columns <names>", "only these columns, separated by commas")
    .argParser(parseNames);
}

export function latestOption(): Option {
  return new Option("--latest <columns>", "of a key's rows, keep the one with the greatest values")
    .argParser(parseNames);
}

export function rateOption(): Option {
  return new Option("--rate <rows>", "the most rows per second")
    .argParser(integerParser(1, RATE_MAX));
}

export function addTableOptions(command: Command): Command {
  const options = [
    new Option("--key <template>", "each row's key, such as 'user:{user_id}'; {{ and }} are braces")
      .argParser(parseTemplate),
    columnsOption(),
    latestOption(),
    new Option("--ttl <seconds>", "let the rows expire after this time")
      .argParser(timeParser("s", 1, TTL_SECONDS_MAX)).conflicts("verify"),
    rateOption(),
    new Option("--prune", "with --replace: delete the rows that the table lacks"),
    allowOption(IMPORT_CHECKS).conflicts("verify"),
    forceOption().conflicts("verify"),
  ];
  for (const option of options) command.addOption(option.helpGroup(HELP_GROUP));
  return command;
}

/** Throws if a flag was given that does not apply to the kind of source. */
export function refuseOtherFlags(command: Command, isTable: boolean): void {
  for (const option of command.options) {
    if (command.getOptionValueSource(option.attributeName()) !== "cli") continue;
    if (isTable && FLAGS_FOR_KEYS.includes(option.long!)) {
      throw new ToolFailure(EXIT_USAGE, `${option.long} does not apply to Parquet files`);
    }
    if (!isTable && option.helpGroupHeading === HELP_GROUP) {
      throw new ToolFailure(EXIT_USAGE, `${option.long} applies only to Parquet files`);
    }
  }
  const { prune, key, verify, replace } = command.opts<TableOptions>();
  if (verify && replace && !isTable) {
    throw new ToolFailure(EXIT_USAGE, "--verify takes --replace only for Parquet files");
  }
  if (prune && !replace) {
    throw new ToolFailure(
      EXIT_USAGE,
      "--prune needs --replace, which deletes the fields that others have written to these rows; " +
        "to keep such fields, load without --prune",
    );
  }
  if (prune && key !== undefined && !/[^{}]/.test(key.prefix)) {
    throw new ToolFailure(
      EXIT_USAGE,
      "--prune needs a --key with a fixed prefix, such as 'user:{user_id}', or it could match any hash",
    );
  }
}

export function parseTemplate(text: string): KeyTemplate {
  try {
    return new KeyTemplate(text);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}
