// Finds the requests of a cached API whose answer depends on more than their keys cover.
import { latin1Bytes } from "../../bytes/latin1.ts";
import { includesAscii } from "../../runtime/byte_text.ts";
import type { FieldPath } from "../apis/api.ts";
import { isFilled, type ParsedBody, type RequestKind, valueAt } from "../apis/request_kind.ts";
import { type PathTree, pathTree } from "../keys/body_edits.ts";
import { elementsOf, type Member, membersOf, type Span, typeOf } from "../messages/json_spans.ts";
import { FIELDS_MAX, INPUTS_MAX } from "../resources/proxy_limits.ts";

/** The fields that make a model search or run code, without any tool in the request. */
export const SEARCH_FIELDS: readonly string[] = [
  ...["enable_search", "enable_code_interpreter"], // Qwen
  ...["compound_custom", "search_settings"], // Groq
  "search_parameters", // xAI
  "web_search", // ERNIE
];

/** The fields of a message's part, in the formats of OpenAI, Anthropic and compatible servers. */
const PART_URLS: readonly FieldPath[] = [
  ...["image", "audio", "video", "document", "file"].map((name) => `${name}_url`),
  ...["image", "audio", "video", "input_audio", "url"],
  ...["file.file_data", "file.file_id", "source.url", "source.content.source.url"],
];
const GEMINI_PART_URLS: readonly FieldPath[] = within(
  ["", "functionResponse.parts", "function_response.parts"],
  ["fileData", "file_data"],
);
/** Where requests name a picture, sound or file. Any string at or below these fields counts. */
const MEDIA_FIELDS: PathTree = pathTree([
  ...within(
    ["messages", "input", "inputs", "query", "documents"].map((list) => `${list}.content`),
    PART_URLS,
  ),
  // The results of tools, the variables of a stored prompt, and the parts to moderate.
  ...within(["messages.content.content"], ["source.url"]),
  ...within(["input.output", "prompt.variables.*", "input"], ["image_url", "file_url"]),
  ...within(
    ["contents", "content", "requests.content", "generateContentRequest.contents"],
    within(["parts"], GEMINI_PART_URLS),
  ),
  ...["query.image", "documents.image"], // Jina's reranking
  "ref_audio", // the voice for speech
]);
/** Infinity fetches the inputs of these kinds. */
const FETCHED_MODALITIES: readonly unknown[] = ["image", "audio"];
const URL_MARK: Uint8Array = latin1Bytes('"http');
/** The ID of a file that was uploaded to Gemini has the form of a URL. */
const UPLOAD_MARK: Uint8Array = latin1Bytes(
  '"https://generativelanguage.googleapis.com/v1beta/files/',
);
const HTTP_URL: RegExp = /^https?:/;
/** The lists that describe the outputs or the columns, however many inputs there are. */
const UNPAIRED_LISTS: readonly string[] = ["embedding_types", "columns"];

export function enablesSearch({ api }: RequestKind, { body, fields }: ParsedBody): boolean {
  return api.generation !== undefined &&
    SEARCH_FIELDS.some((name) => isFilled(body, fields?.get(name)));
}

/** Whether the model server fetches a picture, sound or file, which may change under its URL. */
export function fetchesUrl({ api, isListed }: RequestKind, request: ParsedBody): boolean {
  const { body, fields } = request;
  // The fields of the user's own API may mean anything.
  if (isListed || api.list?.kind === "rows") return false;
  if (api.isForm) return HTTP_URL.test(request.content?.form?.get("file") ?? "");
  // Searching for the scheme is much faster than splitting every conversation.
  if (fields === null || !includesAscii(body, URL_MARK)) return false;
  const input: Span | undefined = fields.get("input");
  if (input && FETCHED_MODALITIES.includes(valueAt(request, "modality"))) {
    return has(body, input, URL_MARK);
  }
  return fields.values().some((field) => leadsToUrl(body, field, MEDIA_FIELDS));
}

/** Whether a batch has another list with an element for each input, such as SGLang's `lora_path`. */
export function hasPairedList({ api, inputs }: RequestKind, request: ParsedBody): boolean {
  if (inputs === null || inputs.length < 2) return false;
  const { body, fields } = request;
  const { inputs: inputsPath, labels } = api.list!;
  return fields!.values().some((field) =>
    typeOf(body, field) === "array" && field.name !== inputsPath && field.name !== labels &&
    !UNPAIRED_LISTS.includes(field.name) &&
    elementsOf(body, field, inputs.length)?.length === inputs.length
  );
}

/** A list that is too long to split counts as having a URL. */
function leadsToUrl(body: Uint8Array, member: Member, paths: PathTree): boolean {
  const rest: PathTree | null | undefined = paths.get(paths.has(member.name) ? member.name : "*");
  if (rest === undefined) return false;
  if (rest === null) return has(body, member, URL_MARK) && !has(body, member, UPLOAD_MARK);
  const items: Span[] | null = typeOf(body, member) === "array"
    ? elementsOf(body, member, INPUTS_MAX)
    : [member];
  return items?.some((item) =>
    typeOf(body, item) === "other" && has(body, item, URL_MARK) &&
    membersOf(body, item, FIELDS_MAX)?.some((each) => leadsToUrl(body, each, rest))
  ) ?? true;
}

function has(body: Uint8Array, { start, end }: Span, mark: Uint8Array): boolean {
  return includesAscii(body.subarray(start, end), mark);
}

function within(parents: readonly FieldPath[], paths: readonly FieldPath[]): FieldPath[] {
  return parents.flatMap((parent) => paths.map((path) => parent ? `${parent}.${path}` : path));
}
