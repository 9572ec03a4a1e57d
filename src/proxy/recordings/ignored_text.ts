// Hides the matches of `--proxy-ignore-text` from the comparison of requests.
//
// A pattern applies to each string of a JSON body as the model sees it, without escapes. RE2 never
// backtracks, so a search takes linear time.
import { Buffer } from "node:buffer";
import type { RE2JS } from "re2js";
import { skipString } from "../../bytes/json_skipping.ts";
import { compilePattern } from "../../config/text_patterns.ts";
import { parseJson } from "../json_spans.ts";
import { isDigest, looksLikeJson } from "./request_text.ts";

const QUOTE = 34;
const PLACEHOLDER = "\0";
/** The names of models often end in a date. A batch file has such members inside a string. */
const MODEL_MEMBER = /("model":"[^"]{0,256}")/;
const MODEL_NAME = '"model":';

export class IgnoredText {
  readonly #patterns: readonly RE2JS[];

  constructor(sources: readonly string[]) {
    this.#patterns = sources.map(compilePattern);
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
      const value = isModel ? undefined : parseJson(bytes.subarray(start, end));
      const masked = typeof value === "string" ? this.#maskString(value) : value;
      if (masked !== value) {
        result += bytes.toString("utf8", copied, start) + JSON.stringify(masked);
        copied = end;
      }
      start = bytes.indexOf(QUOTE, end);
    }
    return result + bytes.toString("utf8", copied);
  }

  #maskString(text: string): string {
    if (isDigest(text)) return text;
    return (looksLikeJson(text) ? text.split(MODEL_MEMBER) : [text])
      .map((part, i) => i % 2 === 1 ? part : this.#patterns.reduce(withoutMatches, part))
      .join("");
  }
}

function withoutMatches(text: string, pattern: RE2JS): string {
  const matcher = pattern.matcher(text);
  let result = "";
  let copied = 0;
  while (matcher.find()) {
    if (matcher.start() === matcher.end()) continue;
    result += text.slice(copied, matcher.start()) + PLACEHOLDER;
    copied = matcher.end();
  }
  return result + text.slice(copied);
}
