// The text of a file in any of the usual encodings.
import { isUtf8 } from "node:buffer";

/** Returns null for a binary file. */
export function textOf(file: Uint8Array): string | null {
  const text = new TextDecoder(encodingOf(file)).decode(file);
  return text.includes("\0") ? null : text.replace(/\r\n?/g, "\n");
}

function encodingOf(file: Uint8Array): string {
  if (file[0] === 0xff && file[1] === 0xfe) return "utf-16le";
  if (file[0] === 0xfe && file[1] === 0xff) return "utf-16be";
  return isUtf8(file) ? "utf-8" : "windows-1252";
}
