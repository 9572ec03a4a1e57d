// Reads a password from its file, once at startup.

import { isPassword } from "../config/flags.ts";
import { decodeText, invisibleTextError } from "../config/typed_text.ts";
import { reasonAt } from "../runtime/file_errors.ts";

/** The most bytes that are read, enough for 512 characters of UTF-8 and a line ending. */
const FILE_BYTES_MAX = 4096;

/**
 * Returns the password in the file; `-` is standard input. An error is one line that names `setting`,
 * the file and the remedy, and never includes the file's contents.
 */
export function readPasswordFile(
  path: string,
  setting = "--requirepass-file",
  refusal: (password: string) => string | null = () => null,
): { readonly ok: string } | { readonly error: string } {
  const name = `${setting} ${path === "-" ? "standard input" : JSON.stringify(path)}`;
  let bytes: Uint8Array;
  try {
    bytes = readBounded(path);
  } catch (error) {
    return { error: `cannot read ${name}: ${reasonAt(path, error)}` };
  }
  const text = decodeText(bytes);
  if ("error" in text) return { error: `${name}: ${text.error}` };
  // Editors add a line ending, and some add blank lines.
  const password = text.ok.replace(/[\r\n]+$/, "");
  if (!isPassword(password)) {
    return { error: `${name} must contain one line of 1 to 512 characters, the password` };
  }
  const problem = invisibleTextError(password) ?? refusal(password);
  return problem === null ? { ok: password } : { error: `${name} ${problem}` };
}

function readBounded(path: string): Uint8Array {
  const file = path === "-" ? Deno.stdin : Deno.openSync(path, { read: true });
  const bytes = new Uint8Array(FILE_BYTES_MAX);
  let length = 0;
  try {
    while (length < bytes.length) {
      const count = file.readSync(bytes.subarray(length));
      if (count === null || count === 0) break;
      length += count;
    }
  } finally {
    if (file !== Deno.stdin) file.close();
  }
  return bytes.subarray(0, length);
}
