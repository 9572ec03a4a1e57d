// The checks of a load that `--allow` lifts singly, and `--force` together.
import { InvalidArgumentError, Option } from "commander";

export const TABLE_CHECKS = [
  "rows",
  "keys",
  "nulls",
  "columns",
  "order",
  "types",
  "key-columns",
  "live",
  "success",
  "parts",
  "ties",
] as const;
export const IMPORT_CHECKS = ["rows", "hashes", "parts", "ties"] as const;

export type Check = typeof TABLE_CHECKS[number] | typeof IMPORT_CHECKS[number];

export interface CheckOptions {
  readonly allow?: readonly Check[];
  readonly force?: boolean;
}

export function allowOption(checks: readonly Check[]): Option {
  const parse = (text: string, earlier: readonly Check[] = []): Check[] => {
    const names = text.split(",") as Check[];
    if (names.every((name) => checks.includes(name))) return [...earlier, ...names];
    throw new InvalidArgumentError(`The checks are ${checks.join(", ")}.`);
  };
  return new Option("--allow <checks>", `lift these checks: ${checks.join(", ")}`).argParser(parse);
}

export function forceOption(): Option {
  return new Option("--force", "lift all checks of --allow");
}

export function isAllowed({ allow = [], force = false }: CheckOptions, check: Check): boolean {
  return force || allow.includes(check);
}
