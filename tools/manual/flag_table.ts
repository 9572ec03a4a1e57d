// The manual's table of flags, generated from the flag and CONFIG SET definitions.
import { parseConfig } from "../../src/config/config.ts";
import {
  type Flag,
  FLAG_GROUPS,
  FLAG_NAMES,
  type FlagName,
  FLAGS,
  flagTerm,
} from "../../src/config/flags.ts";
import { listParameters } from "../../src/config/parameters.ts";
import { createSettingsMemory, Settings } from "../../src/config/settings.ts";
import { code, escaped } from "./markdown.ts";

/** Returns a Markdown heading and table for each flag group. */
export function flagTables(): string {
  const lines: string[] = [];
  const parameters = changeableParameters();
  for (const group of FLAG_GROUPS) {
    lines.push("", `### ${group}`, "", "| flag | default | meaning |", "|---|---|---|");
    for (const name of FLAG_NAMES.filter((each) => FLAGS[each].group === group)) {
      const { fallback, byDefault, help } = FLAGS[name] as Flag<unknown>;
      const value = fallback === null ? byDefault ?? "" : code(fallback);
      lines.push(`| ${flagCell(name, parameters.get(name))} | ${value} | ${escaped(help)} |`);
    }
  }
  return lines.slice(1).join("\n");
}

/** Returns the flag, in bold if CONFIG SET can change it, and its other name there. */
function flagCell(name: FlagName, parameter: string | undefined): string {
  const flag = code(flagTerm(name));
  if (parameter === undefined) return flag;
  return parameter === name ? `**${flag}**` : `**${flag}**, ${code(parameter)}`;
}

/** Returns the CONFIG SET parameter of each flag that can be changed at run time. */
function changeableParameters(): ReadonlyMap<FlagName, string> {
  const parsed = parseConfig(new Map(), {}, { coreCount: 2, memoryBytes: 2 ** 30 });
  if (!("ok" in parsed)) throw new Error("Cannot list parameters: the defaults are refused");
  const settings = new Settings(createSettingsMemory(parsed.ok));
  const log = { fsync: 0, intervalMs: 100, compactBytesMin: 0, compactPercent: 0 };
  const found = new Map<FlagName, string>();
  for (const { name, flag, set } of listParameters(settings, parsed.ok, 2 ** 30, log)) {
    if (flag !== undefined && set !== undefined) found.set(flag, name);
  }
  return found;
}
