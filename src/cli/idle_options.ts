// Warnings about a subcommand's flags that have no effect, given its other flags.
import type { Command } from "commander";

type Rule = readonly [flags: readonly string[], when: "with" | "without", other: string];

/** A rule applies to the subcommands that have its other flag. */
const RULES: readonly Rule[] = [
  [["--host", "--port"], "with", "--unix-socket"],
  [["--requests", "--pipeline", "--command"], "with", "--seconds"],
  [["--arrivals", "--rate", "--ttl", "--html"], "without", "--seconds"],
  [["--ttl-tolerance"], "without", "--verify"],
  [["--replace"], "with", "--follow"],
];

export function idleOptionWarnings(command: Command): string[] {
  const given = command.options
    .filter((option) => command.getOptionValueSource(option.attributeName()) === "cli")
    .map((option) => option.long!);
  // The other flags of `wal verify` describe the server that would load the data.
  const unloaded: Rule = [given.filter((flag) => flag !== "--no-load"), "with", "--no-load"];
  const has = (flag: string): boolean => command.options.some(({ long }) => long === flag);
  return [...RULES, unloaded].filter(([, , other]) => has(other)).flatMap(([flags, when, other]) =>
    flags.filter((flag) => given.includes(flag) && given.includes(other) === (when === "with"))
      .map((flag) => `${flag} has no effect ${when} ${other}`)
  );
}
