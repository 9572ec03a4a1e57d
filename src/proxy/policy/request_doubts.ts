// Finds the requests of a cached API whose answer depends on more than their keys cover.
import { latin1, latin1Bytes } from "../../bytes/latin1.ts";
import { includesAscii } from "../../runtime/byte_text.ts";
import type { FieldPath } from "../apis/api.ts";
import {
  isFilled,
  type ParsedBody,
  type RequestKind,
  spanAt,
  valueAt,
} from "../apis/request_kind.ts";
import { type PathTree, pathTree } from "../keys/body_edits.ts";
import { elementsOf, type Member, membersOf, type Span, typeOf } from "../messages/json_spans.ts";
import { FIELDS_MAX, INPUTS_MAX } from "../resources/proxy_limits.ts";

type UrlTest = (span: Span) => boolean;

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
/** How a string with a URL starts. Its scheme may be in any case. */
const URL_MARKS: readonly Uint8Array[] = ['"h', '"H'].map(latin1Bytes);
/** A string that is a URL. The ID of a file that was uploaded to Gemini only has that form. */
const URL_STRING: RegExp =
  /"http(?<!\\"http)s?:(?!\/\/generativelanguage\.googleapis\.com\/v1beta\/files\/)/gi;
/** The lists that describe the outputs or the columns, however many inputs there are. */
const UNPAIRED_LISTS: readonly string[] = ["embedding_types", "columns"];

export function enablesSearch({ api }: RequestKind, { body, fields }: ParsedBody): boolean {
  return api.generation !== undefined &&
    SEARCH_FIELDS.some((name) => isFilled(body, fields?.get(name)));
}

/**
 * Whether the model server fetches a picture, sound or file, which may change under its URL. This
 * could double the time of a hit on a long conversation, so whole answers are checked on a miss.
 */
export function fetchesUrl({ api, isListed }: RequestKind, request: ParsedBody): boolean {
  const { body, fields } = request;
  // The fields of the user's own API may mean anything.
  if (isListed || api.list?.kind === "rows") return false;
  if (api.isForm) return /^https?:/i.test(request.content?.form?.get("file") ?? "");
  const hasTexts: boolean = api.list?.kind === "texts";
  if (hasTexts && !FETCHED_MODALITIES.includes(valueAt(request, "modality"))) return false;
  // Searching for the scheme is much faster than splitting every conversation.
  if (fields === null || !URL_MARKS.some((mark) => includesAscii(body, mark))) return false;
  const hasUrl: UrlTest = urlTest(latin1(body));
  if (hasTexts) return hasUrl(spanAt(request, api.list!.inputs)!);
  return fields.values().some((field) => leadsToUrl(body, field, MEDIA_FIELDS, hasUrl));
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
function leadsToUrl(body: Uint8Array, member: Member, paths: PathTree, hasUrl: UrlTest): boolean {
  const rest: PathTree | null | undefined = paths.get(paths.has(member.name) ? member.name : "*");
  if (rest === undefined || !hasUrl(member)) return false;
  if (rest === null) return true;
  const items: Span[] | null = typeOf(body, member) === "array"
    ? elementsOf(body, member, INPUTS_MAX)
    : [member];
  return items?.some((item) =>
    hasUrl(item) &&
    membersOf(body, item, FIELDS_MAX)?.some((each) => leadsToUrl(body, each, rest, hasUrl))
  ) ?? true;
}

/** Returns a test that searches the text only once. It takes spans in the order of their starts. */
function urlTest(text: string): UrlTest {
  let nextAt: number = -1;
  return ({ start, end }) => {
    if (nextAt < start) {
      URL_STRING.lastIndex = start;
      nextAt = URL_STRING.exec(text)?.index ?? Infinity;
    }
    return nextAt < end;
  };
}

function within(parents: readonly FieldPath[], paths: readonly FieldPath[]): FieldPath[] {
  return parents.flatMap((parent) => paths.map((path) => parent ? `${parent}.${path}` : path));
}
