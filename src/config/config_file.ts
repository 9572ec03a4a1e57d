// The config file's parser. Each line is `name value`, and `#` starts a comment.
import { type Flag, type FlagName, FLAGS, joinedTexts } from "./flags.ts";
import { likelyFlag } from "./likely_flag.ts";
import {
  type FileParameter,
  impliedSettings,
  isRedisOnly,
  meaningOf,
  nearestValue,
} from "./redis_file.ts";
import { hasOnlyPathEscapes, QUOTED_VALUE, splitWords, unquote } from "./quoted_words.ts";
import { flagNamed } from "./setting_names.ts";
import { invisibleCharacter, invisibleTextError, quoted } from "./typed_text.ts";

/** A setting's text and its line number, counted from 1. */
interface FileSetting {
  readonly text: string;
  readonly line: number;
  /** A repeated setting without its last line. */
  readonly before?: FileSetting;
}

export type FileSettings = ReadonlyMap<FlagName, FileSetting>;

/** A `user` line: the name, then the rules. */
export interface FileUser {
  readonly words: readonly string[];
  readonly line: number;
}

/** The contents of a config file: flags, parameters that have no flag, and users. */
interface FileTexts {
  readonly ok: FileSettings;
  readonly parameters: readonly FileParameter[];
  readonly users: readonly FileUser[];
  /** The first directive that only Redis has, or null. */
  readonly redisDirective: string | null;
  /** Server log messages about values that were replaced with the nearest supported ones. */
  readonly notices: readonly string[];
}

/** Flags that the file cannot set. */
const NOT_IN_FILE: readonly FlagName[] = ["config"];

/** The line endings of Unix, Windows and classic Mac OS. */
export const LINE_END = /(\r\n|\r|\n)/;
/** Characters that only some programs treat as line endings. */
const MAYBE_LINE_END = /[\v\f\x85\u2028\u2029]/;

/**
 * Parses a config file. The last line for a setting wins, unless the setting is repeatable. An
 * error names its line.
 */
export function parseConfigFile(
  text: string,
): FileTexts | { readonly error: string } {
  const settings = new Map<FlagName, FileSetting>(), parameters: FileParameter[] = [];
  const users: FileUser[] = [], notices: string[] = [];
  let hasRenamedFlag = false;
  let redisDirective: string | null = null;
  const parts = text.split(LINE_END);
  for (let i = 0; i < parts.length; i += 2) {
    const number = i / 2 + 1, read = readLine(parts[i]);
    if (read === null) continue;
    if ("error" in read) return { error: `line ${number}: ${read.error}` };
    if ("user" in read) {
      users.push({ words: read.user, line: number });
      continue;
    }
    if ("parameter" in read) {
      parameters.push({ name: read.parameter, text: read.value, line: number });
      if (isRedisOnly(read.parameter)) redisDirective ??= read.parameter;
      continue;
    }
    hasRenamedFlag ||= read.redisName !== null;
    redisDirective ??= read.redisName;
    const { name } = read, value = nearestValue(name, read.value);
    if (value !== read.value) {
      notices.push(`line ${number}: ${name} ${read.value} is not supported; using ${value}`);
    }
    // Redis's mode 0 leaves the permissions to the umask.
    if (value === "" || name === "unix-socket-perm" && value === "0") {
      settings.delete(name);
      continue;
    }
    const { isRepeatable } = FLAGS[name] as Flag<unknown>;
    const before = settings.get(name);
    const isJoined = before !== undefined && isRepeatable === true;
    const joined = isJoined
      ? { text: joinedTexts(name, before.text, value), before }
      : { text: value };
    settings.set(name, { ...joined, line: number });
  }
  // CONFIG REWRITE adds tuning parameters such as `hz` to any file, which must not change its ports.
  if (hasRenamedFlag || parameters.some(({ name }) => name === "save" || name === "appendonly")) {
    const implied = impliedSettings(parameters, (name) => settings.get(name));
    for (const [name, setting] of implied) settings.set(name, setting);
  }
  return { ok: settings, parameters, users, redisDirective, notices };
}

/** A line that sets a flag. The value, without quotes, is at `[start, end)`. */
interface SettingLine {
  readonly name: FlagName;
  /** Redis's name for the setting, if the line uses it instead of the flag's. */
  readonly redisName: string | null;
  readonly value: string;
  readonly start: number;
  readonly end: number;
}

/** A line that sets a parameter that has no flag. */
interface ParameterLine {
  readonly parameter: string;
  readonly value: string;
  readonly start: number;
}

/**
 * Parses one line. Returns null for a blank line or a comment. Also accepts `name=value`, `name:
 * value` and trailing comments, but rejects them if they could be part of a path or password.
 * Errors never show a value.
 */
export function readLine(
  line: string,
):
  | SettingLine
  | ParameterLine
  | { readonly user: readonly string[] }
  | { readonly error: string }
  | null {
  const trimmed = line.replace(/[\s\x85]+$/, ""), ambiguousEnding = MAYBE_LINE_END.exec(trimmed);
  if (ambiguousEnding !== null) {
    return {
      error: `it contains ${invisibleCharacter(ambiguousEnding[0])}, an ambiguous line ending`,
    };
  }
  const match = /^\s*([^\s#=:][^\s=:]*)([=:]\s*|\s+(?:[=:]\s+)?|$)/.exec(trimmed);
  if (match === null) {
    return /^\s*(#|$)/.test(trimmed) ? null : { error: "expected a setting name" };
  }
  const [head, typed, separator] = match, own = flagNamed(typed);
  // Trimming ignores a leading byte order mark, which concatenated files may have.
  const hidden = invisibleTextError(trimmed.trimStart());
  if (hidden !== null) return { error: `it ${hidden}` };
  if (typed.toLowerCase() === "user") {
    const user = splitWords(trimmed.slice(head.length));
    return user === null || user.length === 0 || user.some((word) => /[\r\n\0]/.test(word))
      ? { error: "user: expected a name and rules, with balanced quotes and no line breaks" }
      : { user };
  }
  const meaning = own === null ? meaningOf(typed) : { flag: own };
  if (meaning === null || own !== null && NOT_IN_FILE.includes(own)) {
    const likely = likelyFlag(typed);
    const hint = likely === null || NOT_IN_FILE.includes(likely) ? "" : `: did you mean ${likely}?`;
    // A password may follow the name without a space.
    return { error: `unknown setting ${quoted(typed.replace(/(?<=\w["']).+/, "..."))}${hint}` };
  }
  if ("refusal" in meaning) return { error: `${quoted(typed)}: ${meaning.refusal}` };
  if ("parameter" in meaning) {
    const rest = trimmed.slice(head.length), found = valueOf(rest, false);
    const value = found === null ? "" : rest.slice(found.start, found.end);
    return value === "" && found?.start !== 1
      ? { error: `${meaning.parameter} has no value` }
      : { parameter: meaning.parameter, value, start: head.length + found!.start };
  }
  const name = meaning.flag;
  const redisName = own === null ? typed.toLowerCase() : null;
  const isFree = (FLAGS[name] as Flag<unknown>).isFree === true, rest = trimmed.slice(head.length);
  if (isFree && (/^\s+[=:]/.test(separator) || /^\s/.test(separator) && rest.startsWith("="))) {
    return { error: `${name}: remove the character before its value, or put the value in quotes` };
  }
  const found = valueOf(rest, isFree);
  if (found === null) {
    return {
      error: `${name}: put the value in single or double quotes, followed only by a comment`,
    };
  }
  const start = head.length + found.start, end = head.length + found.end;
  if (start === end) {
    // As in Redis, an empty password or path means none.
    const { empty = isFree ? "" : undefined, isEmptyRefused } = FLAGS[name] as Flag<unknown>;
    const isQuoted = found.start === 1;
    return isQuoted && empty !== undefined && isEmptyRefused !== true
      ? { name, redisName, value: empty, start, end }
      : { error: `${name} has no value` };
  }
  const inQuotes = trimmed.slice(start - 1, end + 1);
  const hasEscapes = isFree && found.start === 1 && QUOTED_VALUE.test(inQuotes) &&
    (FLAGS[name].placeholder === "<password>" || hasOnlyPathEscapes(inQuotes));
  const value = hasEscapes ? unquote(inQuotes) : trimmed.slice(start, end);
  if (value === null) return { error: `${name}: its escapes are not valid UTF-8` };
  return { name, redisName, value, start, end };
}

/**
 * Returns the range of the value in `rest`, the text after the name. Returns null if the value is
 * free text and it is unclear whether a quote or `#` belongs to it.
 */
function valueOf(rest: string, isFree: boolean): { start: number; end: number } | null {
  // The second pattern accepts a quoted Windows path that ends with a backslash.
  const inQuotes = QUOTED_VALUE.exec(rest) ?? /^("[^"]*")(?:\s+#.*)?$/.exec(rest);
  if (inQuotes !== null) return { start: 1, end: inQuotes[1].length - 1 };
  const comment = /(?:^|\s+)#(?=\s|$)|\s+#/.exec(rest);
  if (!isFree) return { start: 0, end: comment?.index ?? rest.length };
  return comment !== null || /^["'“”„‘’‚]/.test(rest) ? null : { start: 0, end: rest.length };
}
