// Compiles the patterns of `--proxy-ignore-text`. It is loaded only if there are any.
import { RE2JS } from "re2js";
import { quoted } from "./typed_text.ts";

/** Throws an error that says what is wrong with the pattern. */
export function compilePattern(source: string): RE2JS {
  try {
    return RE2JS.compile(source);
  } catch (cause) {
    const reason = /\(\?<?[=!]/.test(source)
      ? "it has no lookahead or lookbehind, so include that text in the match"
      : (cause as Error).message.replace(/^error parsing regexp: /, "");
    throw new Error(`${quoted(source)} is not valid in RE2's syntax: ${reason}`, { cause });
  }
}
