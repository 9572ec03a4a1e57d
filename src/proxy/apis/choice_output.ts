// What one choice of a generated answer has produced, in any provider's format and across the events
// of a stream. Reasoning is no output.
import { Buffer } from "node:buffer";
import { jsonErrorOffset } from "../../bytes/json_syntax.ts";
import { isObject } from "../messages/json_spans.ts";
import { hasValue, listsServerTools, OUTLINE_DEPTH_MAX, TEXT_FIELDS } from "./answer_content.ts";
import type { JsonObject } from "./api.ts";
import { REFUSED_REASONS } from "./api_table.ts";

/** The fields of tool calls and media, in which any value is output. */
const OUTPUT_FIELDS: ReadonlySet<string> = new Set(
  `tool_calls function_call functionCall toolUse audio image images image_url video inlineData
   fileData executableCode search_queries`.split(/\s+/),
);
const OUTPUT_TYPE: RegExp = /(?:tool_use|_call|_request|image|audio)$/;
const REASONING_TYPE: RegExp = /reasoning|thinking/;
const TEXT_DELTA: string = "response.output_text.delta";

export class ChoiceOutput {
  /** Whether it has the probabilities of tokens, which a client may want instead of their text. */
  hasScores: boolean = false;
  hasRefusal: boolean = false;
  /** Whether it has a tool call or media. */
  hasNonText: boolean = false;
  /** Whether it lists searches or tools that the model server has run. */
  listsTools: boolean = false;
  /** Whether its text, if any, is only white space. */
  isBlank: boolean = true;
  #hasText: boolean = false;
  /** The text of the last message so far, if it is kept. The answer's size limits it. */
  #text: string = "";
  readonly #keepsText: boolean;

  constructor(keepsText: boolean = false) {
    this.#keepsText = keepsText;
  }

  get isEmpty(): boolean {
    return !this.#hasText && !this.hasNonText;
  }

  /** Returns the text, or null unless it is JSON. Call it at the end, and only if the text is kept. */
  json(): Uint8Array | null {
    const bytes: Uint8Array = Buffer.from(this.#text);
    return jsonErrorOffset(bytes) < 0 ? bytes : null;
  }

  /** Reads a choice, or an answer or event of an API without choices. */
  read(part: JsonObject): void {
    const { native_finish_reason: native } = part;
    this.hasScores ||= hasValue(part.logprobs) || hasValue(part.prompt_logprobs);
    // OpenRouter may report a filter as an ordinary stop.
    this.hasRefusal ||= typeof native === "string" &&
      REFUSED_REASONS.includes(native.toLowerCase());
    visitOutput(part, (value) => this.#note(value));
    if (this.#keepsText) this.#readText(part);
  }

  #note(value: JsonObject | string): void {
    if (typeof value === "string") {
      this.#hasText ||= value !== "";
      this.isBlank &&= value.trim() === "";
      return;
    }
    this.hasRefusal ||= Boolean(value.refusal);
    this.listsTools ||= listsServerTools(value);
    this.hasNonText ||= typeof value.type === "string" && OUTPUT_TYPE.test(value.type);
    for (const name in value) this.hasNonText ||= OUTPUT_FIELDS.has(name) && hasValue(value[name]);
  }

  /** Many events repeat earlier text, in another field or as a whole. */
  #readText(part: JsonObject): void {
    const { type, item, output, delta, message, response } = part;
    // OpenAI's responses may comment on their work in earlier messages.
    const whole: string | undefined = (Array.isArray(output) ? output : [item])
      .map(textIn).findLast(Boolean);
    const isRepeated: boolean = isObject(response) ||
      typeof type === "string" && type.startsWith("response.") && type !== TEXT_DELTA;
    if (whole !== undefined) this.#text = whole;
    else if (!isRepeated) this.#text += textIn(delta ?? message ?? part);
  }
}

function textIn(holder: unknown): string {
  let text: string = "";
  visitOutput(holder, (value) => {
    if (typeof value === "string") text += value;
  });
  return text;
}

/** Calls `visitor` for each text, and for each object on the way to one. */
function visitOutput(
  value: unknown,
  visitor: (value: JsonObject | string) => void,
  depth: number = 0,
): void {
  if (typeof value === "string") return visitor(value);
  if (depth > OUTLINE_DEPTH_MAX) return;
  if (Array.isArray(value)) return value.forEach((each) => visitOutput(each, visitor, depth + 1));
  if (!isObject(value) || value.thought === true) return;
  if (typeof value.type === "string" && REASONING_TYPE.test(value.type)) return;
  visitor(value);
  for (const name in value) if (TEXT_FIELDS.has(name)) visitOutput(value[name], visitor, depth + 1);
}
