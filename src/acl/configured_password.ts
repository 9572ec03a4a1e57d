// The choice between the configured password and a saved or replicated line of the default user.
//
// The newer one should win. A line is therefore saved with a *record*: the hash of the password that
// was configured at that time. If the configured password still has that hash, the line is newer.
import { sha256Hex } from "../bytes/digest.ts";

export const DEFAULT_LINE = /^[ \t]*user[ \t]+default(?:[ \t].*)?$/m;
/** The record is a comment, so that the file stays valid for programs that do not know it. */
const RECORD_START = "# configured-password";
const RECORD_LINE = new RegExp(String.raw`^${RECORD_START} (\w+)[ \t]*(?:\r\n|\r|\n|$)`, "m");
/** The record of a server that has no configured password. */
const NO_PASSWORD = "none";
const PASSWORD_RULE = /^(?:[<>#!]|(?:nopass|resetpass)$)/i;
/** The last of these rules decides whether any password is accepted. */
const DECIDING_RULE = /^(?:[>#]|(?:nopass|resetpass|reset)$)/i;
/** ACL LIST prints the passwords after these rules. */
const LEADING_RULE = /^(?:reset|on|off|(?:skip-)?sanitize-payload)$/i;

export function digestOf(password: string): string {
  return sha256Hex(new TextEncoder().encode(password));
}

/** `password` is empty if none is configured. */
export function recordOf(password: string): string {
  return password === "" ? NO_PASSWORD : digestOf(password);
}

/** Returns the record in the text of an ACL file or a config file, or null. */
export function recordIn(text: string): string | null {
  return RECORD_LINE.exec(text)?.[1] ?? null;
}

/** Returns the text of such a file with the record of `password`, if its default user needs one. */
export function withRecord(text: string, password: string): string {
  const rest = text.replace(RECORD_LINE, "");
  const line = DEFAULT_LINE.exec(rest)?.[0];
  if (line === undefined || password === "" && needsNoPassword(line)) return rest;
  const lineEnd = /\r\n|\r|\n/.exec(rest)?.[0] ?? "\n";
  return rest.replace(DEFAULT_LINE, () => `${RECORD_START} ${recordOf(password)}${lineEnd}${line}`);
}

/**
 * Returns the lines of users as they apply under the configured `password`. Without a `record`, a
 * password in the line may have been rotated later, so only `nopass` loses. The removal of a
 * configured password never opens a server.
 */
export function withNewerPassword(rules: string, record: string | null, password: string): string {
  const line = DEFAULT_LINE.exec(rules)?.[0];
  if (line === undefined || password === "") return rules;
  const isLineNewer = record === null ? !needsNoPassword(line) : record === recordOf(password);
  return isLineNewer ? rules : withDefaultPassword(rules, password);
}

/** Makes `password` the default user's only password. A line of ACL LIST keeps its form. */
export function withDefaultPassword(rules: string, password: string): string {
  return rules.replace(DEFAULT_LINE, (line) => {
    const kept = rulesOf(line).filter((rule) => !PASSWORD_RULE.test(rule));
    const at = kept.findLastIndex((rule) => LEADING_RULE.test(rule)) + 1;
    return ["user default", ...kept.toSpliced(at, 0, `#${digestOf(password)}`)].join(" ");
  });
}

/** Returns a warning if the default user's line in `rules` lacks the configured password, or null. */
export function unusedPasswordWarning(rules: string, password: string): string | null {
  const line = DEFAULT_LINE.exec(rules)?.[0];
  if (line === undefined || password === "") return null;
  const accepted = [`#${digestOf(password)}`, `>${password}`];
  if (rulesOf(line).some((rule) => accepted.includes(rule))) return null;
  const saved = needsNoPassword(line) ? "none" : "another one";
  return `the configured password is not in force, because the user default was saved with ${saved}: ` +
    "configure the password that is in force, or change it with CONFIG SET requirepass";
}

/** Returns the rules of a user's line that concern passwords, for comparison. */
export function passwordRulesOf(line: string): string {
  const rules = rulesOf(line).filter((rule) => PASSWORD_RULE.test(rule));
  return rules.map((rule) => rule[0] === ">" ? `#${digestOf(rule.slice(1))}` : rule).join(" ");
}

function rulesOf(line: string): string[] {
  return line.trim().split(/\s+/).slice(2);
}

function needsNoPassword(line: string): boolean {
  return rulesOf(line).findLast((rule) => DECIDING_RULE.test(rule))?.toLowerCase() === "nopass";
}
