// The description of a model server's API: all that the proxy needs to know to cache it.
import { memoized } from "../../bytes/memoized.ts";

/** The place of a value in JSON, such as `options.temperature`. The empty path is the whole text. */
export type FieldPath = string;
export type JsonObject = Record<string, unknown>;
/** How requests describe tool calls. OpenAI's chat, Anthropic and Ollama use `messages`. */
export type CallFormat = "messages" | "responses" | "gemini" | "interactions" | "converse";
export type Usage = readonly (readonly FieldPath[])[];

export interface Api {
  /** Unique. The manual shows it. */
  readonly name: string;
  /** The endings of its paths. `*` is the model, which is otherwise the request's field `model`. */
  readonly paths: readonly string[];
  /** Set if clients percent-encode the model in the path. */
  readonly encodesModel?: true;
  /** POST by default. */
  readonly method?: "GET";
  /** A field that must be present and not empty. It tells APIs with the same path apart. */
  readonly requires?: FieldPath;
  /** Fields with which the answer depends on more than the key covers. */
  readonly excludes?: readonly FieldPath[];
  /** The values of `encoding_format` with which the answer is not JSON. */
  readonly binaryEncodings?: readonly unknown[];
  /** Set if answers are sampled, and may be streamed. */
  readonly generation?: Generation;
  /** Set if requests are multipart forms instead of JSON. */
  readonly isForm?: true;
  /** Set if answers other than those of a `generation` are sampled, and when. */
  readonly sampling?: "aboveZero" | "always";
  /** Set if other APIs have the same paths, so that only an answer tells them apart. */
  readonly shape?: AnswerShape;
  /** Set if the inputs are cached one by one. */
  readonly list?: InputList;
  /** A whole answer needs one of these fields. The empty path accepts an array. */
  readonly outputs?: readonly FieldPath[];
  /** Set if those fields are vectors. */
  readonly hasVectors?: true;
  /** The answer's token counts. The first group whose sum is not 0 counts. */
  readonly usage?: Usage;
  /** Likewise for the input's share of those tokens. If none is reported, all are input. */
  readonly inputUsage?: Usage;
  /** The other fields of an answer or event whose numbers are all usage or cost. `*` is any name. */
  readonly otherUsage?: readonly FieldPath[];
  /** Set if the answer describes the server. It is stored, but replayed only on request. */
  readonly isLive?: true;
  /** Set if entries may exist under the first version of the keys. */
  readonly hasFirstKeys?: true;
}

export interface AnswerShape {
  /** Checks a whole answer in JSON. */
  isAnswer(answer: JsonObject): boolean;
  /** Checks the result for one input of a list. */
  isResult?(result: unknown): boolean;
  /** Checks the other fields of such an answer. */
  isEnvelope?(answer: JsonObject): boolean;
  /** Whether those include one that the API lacks, and which a route may set for other inputs. */
  hasOwnField?(answer: JsonObject): boolean;
  /** Matches the `id` in answers of the makers' own servers, which have no side effects. */
  readonly makerId?: RegExp;
  /** The headers that only those servers send. */
  readonly makerHeaders?: readonly string[];
  /** Returns the number of classes in such a result. */
  classCount?(result: unknown): number;
  /** Whether a whole answer, a last event, or the text of a media answer has no output. */
  isEmpty?(answer: JsonObject | string): boolean;
  /** The content types of answers that are not JSON. */
  readonly mediaType?: RegExp;
  /** The values of `response_format` that ask for such an answer. By default all do. */
  readonly mediaFormats?: readonly string[];
  /** Set if servers end such an answer normally after a failure, so that it needs a length. */
  readonly mediaNeedsLength?: true;
  /** The type of a stream's last event. */
  readonly lastEvent?: string;
  /** Returns the answer in a stream of chunks that ends with `[DONE]`, or null if it is incomplete. */
  joinChunks?(chunks: readonly JsonObject[]): JsonObject | null;
}

export interface Generation {
  /** The spellings of the request's temperature, and of its number of choices. */
  readonly temperature: readonly FieldPath[];
  readonly choiceCount?: readonly FieldPath[];
  /** The spellings of its limit on tokens. */
  readonly tokenLimit: readonly FieldPath[];
  /** A field with which the request has a low limit on tokens by default. */
  readonly limitedBy?: string;
  /** The fields that ask for JSON, with a schema or with a name such as `json_object`. */
  readonly jsonFormat: readonly FieldPath[];
  /** The places of that JSON's schema. */
  readonly jsonSchema: readonly FieldPath[];
  /** The fields that may require a tool call. */
  readonly toolChoice?: readonly FieldPath[];
  /** Its fields that keep state or take actions, in addition to those of all APIs. */
  readonly stateful?: readonly string[];
  /** Set if the IDs of tool calls only pair calls with results. Cohere's answers cite them. */
  readonly callFormat?: CallFormat;
  /** The request's list of tools. `tools` by default. */
  readonly tools?: FieldPath;
  /** The items or blocks that add tools inside a conversation, and the paths of those tools. */
  readonly addedTools?: { readonly types: readonly string[]; readonly paths: readonly FieldPath[] };
  /** The fields that refer to earlier turns or a prompt on the server, which may offer tools. */
  readonly storedContext?: readonly FieldPath[];
  /** The members of a tool that stand for functions whose names the request does not list. */
  readonly toolSets?: readonly string[];
  /** The limit on tokens, if a limit of 0 only warms the server's prompt cache. */
  readonly warmingLimit?: FieldPath;
  /** The only fields of a tool that the client runs, if tools have no `type`. */
  readonly toolFields?: readonly string[];
  /** Whether a request without the field `stream` is streamed. */
  readonly streamsByDefault?: true;
  /** Whether its SDK sends `Cache-Control: no-cache` with every stream, which then means nothing. */
  readonly streamsWithNoCache?: true;
  /** Whether the server may keep an answer under its ID, which it reports as `"store": true`. */
  readonly mayBeKept?: true;
  /** The answer's list of choices. Without one, the answer is its only choice. */
  readonly choices?: string;
  /** The field in which a choice, or an event's `delta`, says why it has ended. */
  readonly reason: string;
  /** The reasons of a complete answer, in lower case, in addition to `LIMIT_REASONS`. */
  readonly goodReasons: readonly string[];
  /** The type or text of a stream's last event. By default it ends with its last choice. */
  readonly lastEvent?: string;
}

export interface InputList {
  readonly inputs: FieldPath;
  /** `texts` are strings or token arrays, and one of them needs no list. `rows` have no vectors. */
  readonly kind: "texts" | "objects" | "rows";
  /** A list that may have a label for each input. */
  readonly labels?: FieldPath | undefined;
  /** A list with one output per input, or an object of such lists. Not a nested field. */
  readonly outputs: string;
  /** The vector's field, if an output is an object. */
  readonly vector?: string;
  /** Whether each output names its input in `index`. */
  readonly isIndexed?: true;
  /** The answer's field that repeats the inputs. */
  readonly echo?: string;
}

const namesOf = memoized((path) => path.split("."));
const usageFieldsByApi = new WeakMap<Api, readonly string[]>();

/** Whether the API's outputs are vectors. */
export function embeds({ list, hasVectors, shape }: Api): boolean {
  return list ? list.kind !== "rows" && shape === undefined : hasVectors === true;
}

/** Returns the top-level fields of an answer that hold its usage. */
export function usageFields(api: Api): readonly string[] {
  return usageFieldsByApi.getOrInsertComputed(
    api,
    ({ usage = [] }) => [...new Set(usage.flat().map((path) => namesOf(path)[0]))],
  );
}

/** Returns the tokens that an answer reports, or 0. */
export function tokenCount({ usage = [] }: Api, answer: JsonObject): number {
  return firstSum(usage, answer);
}

/**
 * Returns how many of `tokenCount()` are output. They are all that are not input, because some
 * servers report the tokens of reasoning only in the total.
 */
export function outputTokenCount(api: Api, answer: JsonObject): number {
  const input = firstSum(api.inputUsage ?? [], answer);
  return input === 0 ? 0 : Math.max(0, tokenCount(api, answer) - input);
}

function firstSum(usage: Usage, answer: JsonObject): number {
  for (const group of usage) {
    let sum = 0;
    for (const path of group) {
      const count = namesOf(path).reduce<unknown>((at, name) => Object(at)[name], answer);
      if (Number.isSafeInteger(count)) sum += Math.abs(count as number);
    }
    if (sum > 0) return sum;
  }
  return 0;
}
