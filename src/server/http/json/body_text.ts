// Decodes a request body as strict UTF-8.
import { utf8Text } from "../../../runtime/byte_text.ts";

const BYTE_ORDER_MARK = 0xfeff;
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns null if the bytes are not UTF-8. */
export function strictText(bytes: Uint8Array): string | null {
  const text = utf8Text(bytes, 0, bytes.length);
  // A strict decoder takes six times as long, so it only checks texts with a replacement character.
  if (!text.includes("\ufffd")) return text;
  try {
    return decoder.decode(bytes);
  } catch {
    return null;
  }
}

/** Removes a byte order mark, which JSON.parse rejects. */
export function withoutBom(text: string): string {
  return text.charCodeAt(0) === BYTE_ORDER_MARK ? text.slice(1) : text;
}
