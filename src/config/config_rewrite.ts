// CONFIG REWRITE: edits the text of a config file so that it loads the current settings. Comments,
// order and line endings stay.
import { COMPACT_BYTES_MIN, COMPACT_PERCENT, COMPACT_PERCENT_WITH_DISK } from "../limits.ts";
import type { Config } from "./config.ts";
import { LINE_END, readLine } from "./config_file.ts";
import { type Flag, type FlagName, FLAGS } from "./flags.ts";
import type { Parameter } from "./parameter_kinds.ts";
import {
  isIgnoredLine,
  listParameters,
  type LogSettings,
  withRedisParameters,
} from "./parameters.ts";
import { quoteWord } from "./quoted_words.ts";
import { nearestValue } from "./redis_file.ts";
import { createSettingsMemory, Settings } from "./settings.ts";

/**
 * Writes the values of flags. A flag without a line is appended, unless it has its default.
 * `maxmemoryDefault` is what a maxmemory of 0 stands for on this machine.
 */
export function rewriteConfigFile(
  text: string,
  values: ReadonlyMap<FlagName, string>,
  maxmemoryDefault: string,
): string {
  const left = new Map(values), parts = text.split(LINE_END);
  // Go through the lines backwards, because the last line for a setting wins.
  for (let i = parts.length - 1; i >= 0; i -= 2) {
    const read = readLine(parts[i]);
    if (read === null || !("name" in read)) continue;
    const value = left.get(read.name);
    if (value === undefined) continue;
    if ((FLAGS[read.name] as Flag<unknown>).isRepeatable === true) {
      // A line stays if the setting still has that line's value. Other lines are removed, and new
      // values are appended.
      const all = value.split("\n"), at = all.indexOf(read.value);
      if (at >= 0) left.set(read.name, all.toSpliced(at, 1).join("\n"));
      else parts.splice(i, 2, "", "");
      continue;
    }
    left.delete(read.name);
    if (isSame(read.name, value, nearestValue(read.name, read.value))) continue;
    parts[i] = parts[i].slice(0, read.start) + value + parts[i].slice(read.end);
  }
  const added = [...left].flatMap(([name, value]) => {
    const byDefault = name === "maxmemory" ? maxmemoryDefault : FLAGS[name].fallback;
    if (value === "" || byDefault !== null && isSame(name, value, byDefault)) return [];
    return value.split("\n").map((each) => lineOf(name, each));
  });
  return withLines(parts.join(""), added, parts[1] ?? "\n");
}

/**
 * Replaces the `user` lines with `lines`, which are in the format of ACL LIST. The default user is
 * left out if it is unchanged and the file does not define it, because its line would override
 * `requirepass`. `passwordHash` is the hash of the password at startup.
 */
export function rewriteUsers(
  text: string,
  lines: readonly string[],
  passwordHash: string | null,
): string {
  const lineEnd = LINE_END.exec(text)?.[0] ?? "\n",
    hasDefault = /^[ \t]*user[ \t]+default\s/im.test(text);
  const withoutUsers = text.replace(/^[ \t]*user[ \t].*(?:\r\n|\r|\n|$)/gim, "");
  const rules = passwordHash === null
    ? "nopass sanitize-payload"
    : `sanitize-payload #${passwordHash}`;
  const added = lines.filter((line) =>
    hasDefault || line !== `user default on ${rules} ~* &* +@all`
  )
    .map((line) => line.split(" ").map(quoteWord).join(" "));
  return withLines(withoutUsers, added, lineEnd);
}

/** Writes the values of the parameters that have no flag. `log` is null without a WAL. */
export function rewriteParameters(
  text: string,
  config: Config,
  settings: Settings,
  log: LogSettings | null,
): string {
  const list = (of: Settings, log: LogSettings | null) =>
    withRedisParameters(listParameters(of, config, config.maxmemoryBytes, log), of);
  // Compare with the settings that a restarted server would have from the rewritten flags alone,
  // without any parameter lines.
  const { clientOutputBytesMax } = settings;
  const restarted = list(
    new Settings(createSettingsMemory({ ...config, clientOutputBytesMax })),
    log &&
      {
        fsync: 0,
        intervalMs: 0,
        compactBytesMin: COMPACT_BYTES_MIN,
        compactPercent: config.diskCacheBytes > 0 ? COMPACT_PERCENT_WITH_DISK : COMPACT_PERCENT,
      },
  );
  const parts = text.split(LINE_END), lineEnd = parts[1] ?? "\n", added: string[] = [];
  const lines = parts.flatMap((part, index) => {
    const read = index % 2 === 0 ? readLine(part) : null;
    return read !== null && "parameter" in read ? [{ ...read, index }] : [];
  });
  for (const [i, current] of list(settings, log).entries()) {
    const { name, aliases = [name] } = current, loaded = restarted[i];
    if (current.flag !== undefined || loaded.set === undefined || name !== aliases[0]) continue;
    const own = lines.filter(({ parameter }) => aliases.includes(parameter)),
      defaults = partsOf(loaded);
    for (const { value } of own) {
      if (!isIgnoredLine(name, value.trim())) loaded.set(value.trim());
    }
    if (loaded.get() === current.get()) continue;
    if (own.length > 0 && current.parts === undefined) {
      const { index, start, value } = own.at(-1)!;
      parts[index] = parts[index].slice(0, start) + current.get() +
        parts[index].slice(start + value.length);
      continue;
    }
    for (const { index } of own) parts.splice(index, 2, "", "");
    const changed = partsOf(current).filter((part) => !defaults.includes(part));
    added.push(...changed.map((part) => `${name} ${part}`));
  }
  return withLines(parts.join(""), added, lineEnd);
}

function partsOf(parameter: Parameter): string[] {
  return parameter.parts?.() ?? [parameter.get()];
}

function withLines(text: string, lines: readonly string[], lineEnd: string): string {
  if (lines.length === 0) return text;
  const head = /(?:^|[\r\n])$/.test(text) ? text : text + lineEnd;
  return head + lines.map((line) => line + lineEnd).join("");
}

/**
 * Returns the line that sets a flag. The value is quoted if it would otherwise be read differently,
 * or looks like a comment.
 */
function lineOf(name: FlagName, value: string): string {
  const plain = `${name} ${value}`, read = readLine(plain);
  if (read !== null && "name" in read && read.value === value && value[0] !== "#") return plain;
  return `${name} "${value.replace(/["\\]/g, "\\$&")}"`;
}

/** Whether two texts give a flag the same value, as `100mb` and `104857600` do. */
function isSame(name: FlagName, a: string, b: string): boolean {
  const { parse } = FLAGS[name] as Flag<unknown>;
  return a === b || String(parse(a.trim())) === String(parse(b.trim()));
}
