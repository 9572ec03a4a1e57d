// Hides the matches of `--proxy-ignore-text` from the comparison of requests.
//
// A pattern applies to each string of a JSON body as the model sees it, without escapes. RE2 never
// backtracks, so a search takes linear time.
import { Buffer } from "node:buffer";
import type { RE2JS } from "re2js";
import { skipString } from "../../bytes/json_skipping.ts";
import { compilePattern } from "../../config/text_patterns.ts";
import { parseJson } from "../messages/json_spans.ts";
import { isDigest, looksLikeJson } from "./request_text.ts";

const QUOTE = 34;
const PLACEHOLDER = "\0";
/** The names of models often end in a date. A batch file has such members inside a string. */
const MODEL_MEMBER = /("model":"[^"]{0,256}")/;
const MODEL_NAME = '"model":';
/** The characters of all remembered strings, of which each counts as at least `ENTRY_LENGTH`. */
const RECENT_LENGTH_MAX = 2 ** 21;
const ENTRY_LENGTH = 64;

export class IgnoredText {
  readonly #patterns: readonly RE2JS[];
  readonly #unmatched: Set<RE2JS>;
  /** The masked form of recent JSON strings. An agent sends the same prompts in each request. */
  readonly #recent = new Map<string, string>();
  #recentLength = 0;

  constructor(sources: readonly string[]) {
    this.#patterns = sources.map(compilePattern);
    this.#unmatched = new Set(this.#patterns);
  }

  get unmatched(): string[] {
    return [...this.#unmatched].map((pattern) => pattern.pattern());
  }

  /** Returns the text of a recorded request with a placeholder for each match. */
  mask(text: string): string {
    if (!looksLikeJson(text)) return this.#maskString(text);
    const bytes = Buffer.from(text);
    let result = "";
    let copied = 0;
    for (let start = bytes.indexOf(QUOTE); start >= 0;) {
      const end = Math.min(skipString(bytes, start), bytes.length);
      const isModel = bytes.toString("latin1", start - MODEL_NAME.length, start) === MODEL_NAME;
      const json = bytes.toString("utf8", start, end);
      const masked = isModel ? json : this.#maskJson(json);
      if (masked !== json) {
        result += bytes.toString("utf8", copied, start) + masked;
        copied = end;
      }
      start = bytes.indexOf(QUOTE, end);
    }
    return result + bytes.toString("utf8", copied);
  }

  /** Takes and returns a JSON string. */
  #maskJson(json: string): string {
    const known = this.#recent.get(json);
    if (known !== undefined) return known;
    const value = parseJson(json);
    const masked = typeof value === "string" ? this.#maskString(value) : value;
    const result = masked === value ? json : JSON.stringify(masked);
    const length = Math.max(ENTRY_LENGTH, json.length + result.length);
    if (length > RECENT_LENGTH_MAX) return result;
    if (this.#recentLength + length > RECENT_LENGTH_MAX) {
      this.#recent.clear();
      this.#recentLength = 0;
    }
    this.#recent.set(json, result);
    this.#recentLength += length;
    return result;
  }

  #maskString(text: string): string {
    if (isDigest(text)) return text;
    const maskPart = (part: string) =>
      this.#patterns.reduce((rest, pattern) => this.#withoutMatches(rest, pattern), part);
    return (looksLikeJson(text) ? text.split(MODEL_MEMBER) : [text])
      .map((part, i) => i % 2 === 1 ? part : maskPart(part))
      .join("");
  }

  #withoutMatches(text: string, pattern: RE2JS): string {
    // A test is several times faster than a search for the match's position.
    if (!pattern.test(text)) return text;
    const matcher = pattern.matcher(text);
    let result = "";
    let copied = 0;
    while (matcher.find()) {
      if (matcher.start() === matcher.end()) continue;
      result += text.slice(copied, matcher.start()) + PLACEHOLDER;
      copied = matcher.end();
    }
    if (copied > 0) this.#unmatched.delete(pattern);
    return result + text.slice(copied);
  }
}
