// Reads and writes the --aclfile.
import { decodeText, invisibleTextError } from "../config/typed_text.ts";
import { writeConfigText } from "./config_store.ts";
import { reasonAt } from "../runtime/file_errors.ts";

const FILE_BYTES_MAX = 67_108_864;

/** Returns the file's text, or a one-line error that names the file. */
export function readUserFile(path: string): { readonly ok: string } | { readonly error: string } {
  const cannot = `cannot read --aclfile ${JSON.stringify(path)}`;
  try {
    const { size } = Deno.statSync(path);
    if (size > FILE_BYTES_MAX) {
      return { error: `${cannot}: it has more than ${FILE_BYTES_MAX} bytes` };
    }
    const text = decodeText(Deno.readFileSync(path));
    if ("error" in text) return { error: `${cannot}: ${text.error}` };
    const problem = invisibleCharacterError(text.ok);
    return problem === null ? text : { error: `${cannot}: ${problem}` };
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

/** Replaces the file's text, atomically if possible. Returns an error, or null on success. */
export function writeUserFile(path: string, text: string): string | null {
  try {
    writeConfigText(path, text);
    return null;
  } catch (error) {
    return (error as Error).message.replace(/^Rewriting config file: /, "");
  }
}
