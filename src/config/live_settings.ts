// The list of run-time settings that all threads share: flags with a `parameter`, and parameters
// that have no flag.
import type { Config } from "./config.ts";
import { type Flag, FLAG_NAMES, type FlagName, type FlagRows, FLAGS } from "./flags.ts";
import type { LiveValue } from "./value_kinds.ts";
import { WITHOUT_FLAG } from "./plain_parameters.ts";

type LiveFlag = {
  [Name in FlagName]: FlagRows[Name] extends { readonly parameter: string } ? Name : never;
}[FlagName];
type CellOf<Row> = Row extends { readonly cell: infer Name extends string } ? Name
  : Row extends { readonly field: infer Name extends string } ? Name
  : never;

/** The shared settings as numbers. A choice is stored as its index. */
export type LiveCells =
  & { -readonly [Name in LiveFlag as CellOf<FlagRows[Name]>]: number }
  & { -readonly [Name in keyof typeof WITHOUT_FLAG]: number };

interface LiveSetting {
  readonly cell: keyof LiveCells;
  /** Its names in CONFIG GET and CONFIG SET. */
  readonly names: readonly string[];
  readonly flag?: FlagName;
  readonly live: LiveValue;
  readonly start: (config: Config) => number;
}

export const LIVE_SETTINGS: readonly LiveSetting[] = [
  ...FLAG_NAMES.flatMap((flag): LiveSetting[] => {
    const { field, cell = field, parameter, live } = FLAGS[flag] as Flag<unknown>;
    if (parameter === undefined) return [];
    if (live === undefined) throw new Error(`Cannot change --${flag}: its kind has no live value`);
    const start = (config: Config) => {
      const value = config[field as keyof Config];
      return (typeof value === "string" ? live.read(value) : Number(value)) as number;
    };
    return [{ cell: cell as keyof LiveCells, names: [parameter], flag, live, start }];
  }),
  ...Object.entries(WITHOUT_FLAG).map(([cell, { names, live, start }]): LiveSetting => ({
    cell: cell as keyof LiveCells,
    names,
    live,
    start: () => start,
  })),
];
