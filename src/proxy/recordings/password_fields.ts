// Finds the strings of fields with a password, in JSON that may itself be inside a JSON string.
//
// Each level of nesting doubles the backslashes before a quote, and adds one.
import type { Span } from "../messages/json_spans.ts";

/** Both match a field up to the start of its string. The group is the escape of its quotes. */
export const PASSWORD_FIELD: RegExp = /"password(\\{0,15})" ?: ?\1"/gi;
export const ANY_PASSWORD_FIELD: RegExp = /password(\\{0,15})" ?: ?\1"/gi;

/** Returns the strings that are not empty, of the fields that one of those patterns matches. */
export function passwordsIn(text: string, field: RegExp): Span[] {
  const spans: Span[] = [];
  let end: number = 0;
  for (const { 0: match, 1: escape, index } of text.matchAll(field)) {
    if (index < end) continue;
    const start: number = index + match.length;
    end = stringEnd(text, start, escape.length + 1);
    if (end > start) spans.push({ start, end });
  }
  return spans;
}

/** `unit` is the number of backslashes that stand for one at the string's level. */
function stringEnd(text: string, start: number, unit: number): number {
  for (let at = text.indexOf('"', start); at >= 0; at = text.indexOf('"', at + 1)) {
    let count: number = 0;
    while (text[at - count - 1] === "\\") count++;
    // Any other quote ends this string, or an outer one in which it was cut short.
    const isInside: boolean = (count + 1) % (2 * unit) === 0;
    if (!isInside) return at - count % unit;
  }
  return start;
}
