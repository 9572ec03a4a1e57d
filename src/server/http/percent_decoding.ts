// The parts of a URL. Percent-encoded text is decoded to bytes, which need not be UTF-8.
import { hexDigit } from "../../bytes/hexadecimal.ts";

const PERCENT = 37;
const PLUS = 43;
const SPACE = 32;
const encoder = new TextEncoder();

/** Decodes part of a path. Returns null if a percent sign lacks its two digits. */
export function percentDecode(text: string): Uint8Array | null {
  return decode(text, false, true);
}

/** Decodes a query value, in which a plus sign is a space. */
export function queryDecode(text: string): Uint8Array | null {
  return decode(text, true, true);
}

/** Decodes as browsers do for forms: a percent sign without digits is kept. */
export function formDecode(text: string): Uint8Array {
  return decode(text, true, false)!;
}

function decode(text: string, plusIsBlank: boolean, isStrict: boolean): Uint8Array | null {
  const bytes = encoder.encode(text);
  let length = 0;
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i];
    if (byte === PERCENT) {
      const high = hexDigit(bytes[i + 1] ?? 0), low = hexDigit(bytes[i + 2] ?? 0);
      if (high >= 0 && low >= 0) {
        bytes[length++] = high * 16 + low;
        i += 2;
        continue;
      }
      if (isStrict) return null;
    }
    bytes[length++] = byte === PLUS && plusIsBlank ? SPACE : byte;
  }
  return bytes.subarray(0, length);
}

/** Returns the undecoded value of the first parameter with this name, or null. */
export function queryParameter(url: string, name: string): string | null {
  const start = url.indexOf("?");
  if (start < 0) return null;
  for (let at = start + 1; at <= url.length;) {
    let end = url.indexOf("&", at);
    if (end < 0) end = url.length;
    const equals = url.indexOf("=", at);
    const nameEnd = equals < 0 || equals > end ? end : equals;
    if (nameEnd - at === name.length && url.startsWith(name, at)) {
      return url.slice(Math.min(nameEnd + 1, end), end);
    }
    at = end + 1;
  }
  return null;
}

/** Whether the query has more than `countMax` parameters. */
export function hasMoreParameters(url: string, countMax: number): boolean {
  if (url.length <= countMax) return false;
  let at = url.indexOf("?");
  for (let count = 0; at >= 0 && count < countMax; count++) at = url.indexOf("&", at + 1);
  return at >= 0;
}

/** Returns the undecoded path, which starts at `pathStart`, or `/` if that is negative. */
export function pathOf(url: string, pathStart: number): string {
  if (pathStart < 0) return "/";
  const end = url.indexOf("?", pathStart);
  return end < 0 ? url.slice(pathStart) : url.slice(pathStart, end);
}
