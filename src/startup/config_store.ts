// Reads the --config file, and rewrites it for CONFIG REWRITE.
import { decodeText } from "../config/typed_text.ts";
import { isDenied, reasonAt, reasonOf } from "../runtime/file_errors.ts";
import { replaceFile, writeSynced } from "../runtime/file_replacement.ts";

const FILE_BYTES_MAX = 1_048_576;

/**
 * Returns the file's text, or a one-line error that names the file. `isHostError` is set if
 * permission was denied, which is not a usage error.
 */
export function readConfigText(
  path: string,
): { readonly ok: string } | { readonly error: string; readonly isHostError?: true } {
  const cannot = `cannot read --config ${JSON.stringify(path)}`;
  try {
    const bytes = Deno.readFileSync(path);
    if (bytes.length > FILE_BYTES_MAX) {
      return { error: `--config ${JSON.stringify(path)} is longer than ${FILE_BYTES_MAX} bytes` };
    }
    const text = decodeText(bytes);
    return "error" in text ? { error: `${cannot}: ${text.error}` } : text;
  } catch (error) {
    const text = `${cannot}: ${reasonAt(path, error)}`;
    return isDenied(error) ? { error: text, isHostError: true } : { error: text };
  }
}

/**
 * Replaces the file's text. A crash leaves the old text or the new one, unless the file can only be
 * written in place. Throws with a one-line reason.
 */
export function writeConfigText(path: string, text: string): void {
  try {
    const target = Deno.realPathSync(path), bytes = new TextEncoder().encode(text);
    if (bytes.length > FILE_BYTES_MAX) {
      throw new Error(`it would be longer than ${FILE_BYTES_MAX} bytes`);
    }
    try {
      replaceFile(target, bytes, Deno.statSync(target).mode);
    } catch (error) {
      // A bind-mounted file cannot be replaced, and its directory may be read-only.
      if (!CANNOT_REPLACE.test((error as { code?: string }).code ?? "")) throw error;
      writeSynced(target, bytes, { write: true });
    }
  } catch (error) {
    throw new Error(`Rewriting config file: ${reasonOf(error)}`, { cause: error });
  }
}

const CANNOT_REPLACE = /^(?:EBUSY|EXDEV|EROFS|EACCES|EPERM)$/;
