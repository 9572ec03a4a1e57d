// Reads and writes the --aclfile.
import { recordIn, withNewerPassword, withRecord } from "../acl/configured_password.ts";
import { decodeText, invisibleTextError } from "../config/typed_text.ts";
import { writeConfigText } from "./config_store.ts";
import { reasonAt } from "../runtime/file_errors.ts";

const FILE_BYTES_MAX = 67_108_864;

/** Returns the file's rules under the configured `password`, or a one-line error that names the file. */
export function readUserFile(
  path: string,
  password: string,
): { readonly ok: string } | { readonly error: string } {
  const cannot = `cannot read --aclfile ${JSON.stringify(path)}`;
  try {
    const { size } = Deno.statSync(path);
    if (size > FILE_BYTES_MAX) {
      return { error: `${cannot}: it has more than ${FILE_BYTES_MAX} bytes` };
    }
    const text = decodeText(Deno.readFileSync(path));
    if ("error" in text) return { error: `${cannot}: ${text.error}` };
    const problem = invisibleCharacterError(text.ok);
    if (problem !== null) return { error: `${cannot}: ${problem}` };
    return { ok: withNewerPassword(text.ok, recordIn(text.ok), password) };
  } catch (error) {
    return { error: `${cannot}: ${reasonAt(path, error)}` };
  }
}

/**
 * Returns an error if a user name or password contains an invisible character, which nobody could
 * type. Checks only handwritten lines, which it recognizes by their cleartext password.
 */
function invisibleCharacterError(text: string): string | null {
  const lines = text.split(/\r\n|\r|\n/);
  for (let i = 0; i < lines.length; i++) {
    const [, name, ...rules] = lines[i].trim().split(/\s+/);
    const passwords = rules.filter((rule) => rule[0] === ">");
    const problem = passwords.length === 0
      ? null
      : invisibleTextError([name, ...passwords].join(" "));
    if (problem !== null) return `line ${i + 1} ${problem}`;
  }
  return null;
}

/**
 * Replaces the file's rules, atomically if possible. `password` is the configured one. Returns an
 * error, or null on success.
 */
export function writeUserFile(path: string, rules: string, password: string): string | null {
  try {
    writeConfigText(path, withRecord(rules, password));
    return null;
  } catch (error) {
    return (error as Error).message.replace(/^Rewriting config file: /, "");
  }
}
