// Gathers all that a model has generated in one choice, in any provider's format and across the events
// of a stream, so that two answers can be compared.
//
// Around the output, providers put much else into each event, so only known fields count there.
// Inside it, every field counts unless it is known to describe the call.
import { isObject } from "../messages/json_spans.ts";
import type { JsonObject } from "./api.ts";

/** A `description` may lie inside the output, and is read like the `envelope` around it. */
type Place = "envelope" | "output" | "description";

const DEPTH_MAX: number = 32;
/** The fields that hold generated text, the arguments of a tool call, and a token's score. */
const TEXT_NAME: RegExp =
  /^(?:content|text|delta|response|generation|refusal|name|arguments|partial_json)$/;
const ARGUMENTS_NAME: RegExp = /^(?:arguments|args|input|parameters|action|operation)$/;
const SCORE_NAME: RegExp = /^(?:logprob|token_logprobs|logProbability)$/;
/** Reasoning varies more than its conclusion. The other fields repeat the request. */
const UNCOMPARED_NAME: RegExp = /reasoning|thinking|^(?:tools|instructions|generation_settings)$/;
const OUTPUT_NAME: RegExp =
  /^(?:message|delta|output|item|content|content_block|parts?|tool_calls|images?)$/;
const DESCRIPTION_NAME: RegExp = new RegExp(
  "^(?:id|index|role|model|status|phase|channel|created|timestamp|usage|obfuscation|logprobs|" +
    "moderation|stop_details|diagnostics)$|^encrypted_|" +
    "(?:_ids?|Id|_at|_ms|Ms|_reason|Reason|[sS]ignatures?)$",
);
/** The kinds of output that their other fields identify. Streams repeat them in each event. */
const PLAIN_TYPE: RegExp =
  /^(?:message|(?:output_)?text|function(?:_call)?|custom|tool_use)$|delta$/;

export class GeneratedContent {
  /** The scores of tokens, and the other numbers outside arguments. */
  readonly numbers: number[] = [];
  #text: string = "";
  /** The rest of the output by the name of its field, since a stream interleaves their pieces. */
  readonly #fields: Map<string, string> = new Map();

  /** The texts and arguments in their order, followed by the rest of the output. */
  get text(): string {
    const rest: string[] = [...this.#fields].map(([name, text]) => `${name}:${text}`);
    return this.#text + rest.sort().join("");
  }

  /** Reads a choice, or an answer or event of an API without choices. */
  read(part: JsonObject): void {
    this.#add("", part, "envelope", 0);
  }

  #add(name: string, value: unknown, place: Place, depth: number): void {
    if (depth > DEPTH_MAX || UNCOMPARED_NAME.test(name)) return;
    if (Array.isArray(value)) {
      for (const each of value) this.#add(name, each, place, depth + 1);
    } else if (!isObject(value)) this.#addScalar(name, value, place);
    else if (ARGUMENTS_NAME.test(name) && place !== "description") this.#addArgument(value, depth);
    else if (value.thought !== true && !UNCOMPARED_NAME.test(`${value.type}`)) {
      for (const field in value) this.#add(field, value[field], placeOf(field, place), depth + 1);
    }
  }

  #addScalar(name: string, value: unknown, place: Place): void {
    if (typeof value === "number") {
      if (place === "output" || SCORE_NAME.test(name)) this.numbers.push(value);
    } else if (typeof value === "string" && TEXT_NAME.test(name)) this.#text += value;
    else if (place === "output" && value && !(name === "type" && PLAIN_TYPE.test(`${value}`))) {
      this.#fields.set(name, `${this.#fields.get(name) ?? ""}${value}`);
    }
  }

  /** Go shuffles the order of fields. */
  #addArgument(value: unknown, depth: number): void {
    if (depth > DEPTH_MAX) return;
    if (Array.isArray(value)) {
      for (const each of value) this.#addArgument(each, depth + 1);
    } else if (isObject(value)) {
      for (const name of Object.keys(value).sort()) {
        this.#text += `${name}:`;
        this.#addArgument(value[name], depth + 1);
      }
    } else this.#text += `${value},`;
  }
}

function placeOf(name: string, outer: Place): Place {
  if (DESCRIPTION_NAME.test(name)) return "description";
  return outer === "envelope" && OUTPUT_NAME.test(name) ? "output" : outer;
}
