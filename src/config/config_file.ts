// The text of a configuration file: a line for each setting, `name value`, `#` for comments; pure, no file is read.
import { type Flag, type FlagName, FLAGS } from "./flags.ts";
import { type FileParameter, impliedSettings, meaningOf, nearestValue } from "./redis_file.ts";
import {
  hasOnlyPathEscapes,
  QUOTED_VALUE,
  quoteWord,
  splitWords,
  unquote,
} from "./quoted_words.ts";
import { flagNamed } from "./setting_names.ts";
import { hiddenCharacter, hiddenTrouble, plainWord, quoted } from "./typed_text.ts";

/** A setting of the file and the number of its line, from 1. */
interface FileSetting {
  readonly text: string;
  readonly line: number;
}

export type FileSettings = ReadonlyMap<FlagName, FileSetting>;

/** A `user` line: the name, then the rules. */
export interface FileUser {
  readonly words: readonly string[];
  readonly line: number;
}

/** What a file sets: flags, and parameters that only CONFIG SET knows. */
interface FileTexts {
  readonly ok: FileSettings;
  readonly parameters: readonly FileParameter[];
  readonly users: readonly FileUser[];
  /** Values that were adapted, for the server log. */
  readonly notices: readonly string[];
}

/** Settings that say where the file is cannot stand in it. */
const NOT_IN_FILE: readonly FlagName[] = ["config"];

/** Every end of a line that editors write: Unix, Windows, and the carriage return alone of old ones. */
const LINE_END = /(\r\n|\r|\n)/;
/** Programs differ in whether these end a line. */
const MAYBE_LINE_END = /[\v\f\x85\u2028\u2029]/;

/** What the text sets, the last line of a name counts unless it may stand there several times; or the error with its line. */
export function parseConfigFile(
  text: string,
): FileTexts | { readonly error: string } {
  const settings = new Map<FlagName, FileSetting>(), parameters: FileParameter[] = [];
  const users: FileUser[] = [], notices: string[] = [];
  let isOfRedis = false;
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
      continue;
    }
    isOfRedis ||= read.isRenamed;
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
    settings.set(name, { text: isJoined ? `${before.text} ${value}` : value, line: number });
  }
  isOfRedis ||= parameters.some(({ name }) => name === "save" || name === "appendonly");
  if (isOfRedis) {
    const implied = impliedSettings(parameters, (name) => settings.get(name));
    for (const [name, setting] of implied) settings.set(name, setting);
  }
  return { ok: settings, parameters, users, notices };
}

/**
 * The text with these settings in it: values that say otherwise are changed where they stand, names without a line come
 * at the end unless they are as by default; comments, order, line ends and all else stay. `maxmemoryDefault` is what a
 * maxmemory of 0 stands for on this machine.
 */
export function rewriteConfigFile(
  text: string,
  values: ReadonlyMap<FlagName, string>,
  maxmemoryDefault: string,
): string {
  const left = new Map(values), parts = text.split(LINE_END);
  // From the end on, because there the last line of a name counts.
  for (let i = parts.length - 1; i >= 0; i -= 2) {
    const read = readLine(parts[i]);
    if (read === null || !("name" in read)) continue;
    const value = left.get(read.name);
    if (value === undefined) continue;
    if ((FLAGS[read.name] as Flag<unknown>).isRepeatable === true) {
      // A line stays if its value is still there. The others are removed, and new values are appended.
      const all = value.split("\n"), at = all.indexOf(read.value);
      if (at >= 0) left.set(read.name, all.toSpliced(at, 1).join("\n"));
      else parts.splice(i, 2, "", "");
      continue;
    }
    left.delete(read.name);
    if (isSame(read.name, value, nearestValue(read.name, read.value))) continue;
    parts[i] = parts[i].slice(0, read.start) + value + parts[i].slice(read.end);
  }
  const lineEnd = parts[1] ?? "\n";
  let rewritten = parts.join("");
  for (const [name, value] of left) {
    const byDefault = name === "maxmemory" ? maxmemoryDefault : FLAGS[name].fallback;
    if (value === "" || byDefault !== null && isSame(name, value, byDefault)) continue;
    if (rewritten !== "" && !/[\r\n]$/.test(rewritten)) rewritten += lineEnd;
    for (const each of value.split("\n")) {
      rewritten += `${name} ${/^['#]/.test(each) ? `"${each}"` : each}${lineEnd}`;
    }
  }
  return rewritten;
}

/**
 * Replaces the `user` lines with `lines`, which are in the format of ACL LIST. A default user that differs at most in its
 * password is added only if the file defines it, so that `requirepass` stays in effect.
 */
export function rewriteUsers(text: string, lines: readonly string[]): string {
  const lineEnd = LINE_END.exec(text)?.[0] ?? "\n",
    hasDefault = /^[ \t]*user[ \t]+default\s/im.test(text);
  const kept = text.replace(/^[ \t]*user[ \t].*(?:\r\n|\r|\n|$)/gim, "");
  const added = lines.filter((line) => hasDefault || !PLAIN_DEFAULT_USER.test(line))
    .map((line) => line.split(" ").map(quoteWord).join(" ") + lineEnd).join("");
  return added === "" || /(?:^|[\r\n])$/.test(kept) ? kept + added : kept + lineEnd + added;
}

const PLAIN_DEFAULT_USER =
  /^user default on (?:nopass )?sanitize-payload (?:#\w+ )?~\* &\* \+@all$/;

/** A line that sets something; its value is at `start..end`, without quotes. */
interface SettingLine {
  readonly name: FlagName;
  /** By the name that Redis has for it. */
  readonly isRenamed: boolean;
  readonly value: string;
  readonly start: number;
  readonly end: number;
}

/** One that sets a parameter which only CONFIG SET knows. */
interface ParameterLine {
  readonly parameter: string;
  readonly value: string;
}

/**
 * Null for a blank line or a comment. Also read are `name=value`, `name: value` and a comment behind a value; where that
 * could as well belong to a path or a password, the line is refused. No error shows a value.
 */
function readLine(
  line: string,
):
  | SettingLine
  | ParameterLine
  | { readonly user: readonly string[] }
  | { readonly error: string }
  | null {
  const trimmed = line.replace(/[\s\x85]+$/, ""), doubtful = MAYBE_LINE_END.exec(trimmed);
  if (doubtful !== null) {
    return { error: `it contains ${hiddenCharacter(doubtful[0])}, an ambiguous line ending` };
  }
  const match = /^\s*([^\s#=:][^\s=:]*)([=:]\s*|\s+(?:[=:]\s+)?|$)/.exec(trimmed);
  if (match === null) {
    return /^\s*(#|$)/.test(trimmed) ? null : { error: "expected a setting name" };
  }
  const [head, typed, parting] = match, own = flagNamed(typed);
  // A mark at the line's beginning is left from files that were joined.
  const hidden = hiddenTrouble(trimmed.trimStart());
  if (hidden !== null) return { error: `it ${hidden}` };
  if (typed.toLowerCase() === "user") {
    const user = splitWords(trimmed.slice(head.length));
    return user === null || user.length === 0 || user.some((word) => /[\r\n\0]/.test(word))
      ? { error: "user: expected a name and rules, with balanced quotes and no line breaks" }
      : { user };
  }
  const meaning = own === null ? meaningOf(typed) : { flag: own };
  if (meaning === null || own !== null && NOT_IN_FILE.includes(own)) {
    return { error: `unknown setting ${quoted(typed)}` };
  }
  if ("refusal" in meaning) return { error: `${quoted(typed)}: ${meaning.refusal}` };
  if ("parameter" in meaning) {
    const rest = trimmed.slice(head.length), found = valueOf(rest, false);
    const value = found === null ? "" : rest.slice(found.start, found.end);
    return value === "" && found?.start !== 1
      ? { error: `${meaning.parameter} has no value` }
      : { parameter: meaning.parameter, value };
  }
  const name = meaning.flag;
  const isRenamed = own === null;
  const isFree = (FLAGS[name] as Flag<unknown>).isFree === true, rest = trimmed.slice(head.length);
  if (isFree && (/^\s+[=:]/.test(parting) || /^\s/.test(parting) && rest.startsWith("="))) {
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
    const { empty = isFree ? "" : undefined } = FLAGS[name] as Flag<unknown>;
    const isQuoted = found.start === 1;
    return isQuoted && empty !== undefined
      ? { name, isRenamed, value: empty, start, end }
      : { error: `${name} has no value` };
  }
  const inQuotes = trimmed.slice(start - 1, end + 1);
  const hasEscapes = isFree && found.start === 1 && QUOTED_VALUE.test(inQuotes) &&
    (name === "requirepass" || hasOnlyPathEscapes(inQuotes));
  const value = hasEscapes ? unquote(inQuotes) : trimmed.slice(start, end);
  if (value === null) return { error: `${name}: its escapes are not valid UTF-8` };
  return { name, isRenamed, value, start, end };
}

/** Where the value is in what follows the name; null if a free text leaves that open. */
function valueOf(rest: string, isFree: boolean): { start: number; end: number } | null {
  // The second form is for a Windows path that ends with a backslash.
  const inQuotes = QUOTED_VALUE.exec(rest) ?? /^("[^"]*")(?:\s+#.*)?$/.exec(rest);
  if (inQuotes !== null) return { start: 1, end: inQuotes[1].length - 1 };
  const comment = /(?:^|\s+)#(?=\s|$)|\s+#/.exec(rest);
  if (!isFree) return { start: 0, end: comment?.index ?? rest.length };
  return comment !== null || /^["'“”„‘’‚]/.test(rest) ? null : { start: 0, end: rest.length };
}

/** Whether two texts set a flag to the same: `100mb` and `104857600`. */
function isSame(name: FlagName, a: string, b: string): boolean {
  const { parse } = FLAGS[name] as Flag<unknown>;
  return a === b || String(parse(plainWord(a))) === String(parse(plainWord(b)));
}
