// Explains a miss by comparing its request with the last one that missed with the same prompt.
//
// All workers share a direct-mapped table of checksums, so no prompt or header value is kept. A
// request is recorded twice: under its prompt and credentials, and under its prompt alone. It is
// therefore compared with one of the same client if possible. Slots are not locked, because a torn
// read can only mislabel one miss. The result is for the operator, and never reaches a client.
//
//   slot   tag · number of parts · (checksum of the name, checksum of the value) per part
import { crc32 } from "node:zlib";
import { BoundedMap } from "../../bytes/bounded_map.ts";
import { memoized } from "../../bytes/memoized.ts";
import { ignoredFields } from "../../config/proxy_settings.ts";
import { editedParts, isRemoved } from "../keys/body_edits.ts";
import { namesSample } from "../keys/hashed_headers.ts";
import type { Span } from "../messages/json_spans.ts";
import type { Header } from "../messages/proxy_headers.ts";
import type { CacheableRequest } from "./cacheable_request.ts";

/** A header or field, such as `header x-call`, and the checksum of its value. */
type Part = readonly [label: string, checksum: number];

const SLOT_WORDS = 64, PARTS_AT = 2, PARTS_MAX = (SLOT_WORDS - PARTS_AT) / 2;
const LABELS_MAX = 1024, NAMED_MAX = 3;
/** A request that differs in one of these fields is simply another request. */
const PROMPT_FIELDS: ReadonlySet<string> = new Set(
  `messages prompt input inputs contents content text texts query documents instances state
   questions`.split(/\s+/),
);
/** These fields shape the answer or separate clients, so the operator is never advised to ignore them. */
const ANSWER_FIELDS: ReadonlySet<string> = new Set(
  `temperature top_p top_k n stop stop_sequences max_tokens max_completion_tokens max_output_tokens
   frequency_penalty presence_penalty logit_bias logprobs system instructions tools tool_choice
   response_format format reasoning reasoning_effort thinking options generationConfig
   inferenceConfig dimensions encoding_format input_type embed_dtype endianness output_dtype
   embedding_type cache_salt chat_template chat_template_kwargs`.split(/\s+/),
);
/** Only such names are reported, so they are safe in a log line or a suggested command. */
const PLAIN_NAME = /^[\w.-]{1,40}$/;
/** Deliberately broad. It decides only which headers are never suggested for ignoring. */
const IDENTITY_NAME = new RegExp(
  "auth|key|token|secret|pass|cred|cookie|sess|jwt|oidc|sig|hmac|cert|user|mail|tenant|org|team|" +
    "project|account|customer|consumer|principal|identity|subject|role|group|scope|client-?id|host",
);
const isIdentityName = memoized((name) => IDENTITY_NAME.test(name));
/** Up to this length a loop is faster than a native call. */
const LOOP_LENGTH_MAX = 256;
const CREDENTIAL_VALUE = /^(?:bearer |basic |eyJ|sk-)/i;
/** If parts of several kinds differ, the first of these kinds is reported. */
const KINDS = ["credential", "query", "keyed", "field", "header", "version"];
const labelsOf = memoized((name: string) =>
  PLAIN_NAME.test(name)
    ? { credential: `credential ${name}`, field: `field ${name}`, header: `header ${name}` }
    : null
);
const labelChecksum = memoized(checksumOf);

export class MissExplainer {
  readonly #words: Uint32Array;
  /** The labels that this worker has seen, by checksum. They name the parts that a request lacks. */
  readonly #labels = new BoundedMap<number, string>(LABELS_MAX);

  /** `keptNames` is the value of `--proxy-keep-in-key`. */
  constructor(memory: SharedArrayBuffer, readonly keptNames: readonly string[]) {
    this.#words = new Uint32Array(memory);
  }

  /**
   * Records a miss, and returns its reason for proxy_reasons.ts. `headers` are the hashed ones. The
   * prompt of a batch is its first input.
   */
  explain(request: CacheableRequest, headers: readonly Header[]): string {
    const { prompt, parts } = partsOf(request, headers);
    const values = new Map<number, number>();
    let owned = mixed(prompt, 1);
    for (const { 0: label, 1: value } of parts) {
      const name = labelChecksum(label);
      this.#labels.set(name, label);
      values.set(name, value);
      if (label.startsWith("credential")) owned = mixed(mixed(owned, name), value);
    }
    const own = this.#exchange(owned, values), any = this.#exchange(prompt, values);
    const earlier = own ?? any;
    if (request.version.hasFoundRetired) return "version";
    // An equal request was not necessarily stored, if the model may not be called.
    const unrecorded = request.directives.onlyIfCached ? "unrecorded" : null;
    if (request.wasStored && unrecorded === null) return "gone";
    if (earlier === null) return unrecorded ?? "new";
    const labels = [...new Set([...values.keys(), ...earlier.keys()])]
      .filter((name) => values.get(name) !== earlier.get(name))
      .map((name) => this.#labels.get(name)?.split(" ") ?? [])
      .map((label) => this.#isKeyed(label, request.report.path) ? ["keyed", label[1]] : label);
    if (labels.length === 0) return unrecorded ?? "unstored";
    const kind = KINDS.find((each) => labels.some((label) => label[0] === each));
    const names = labels.filter((label) => label[0] === kind).flatMap((label) => label.slice(1));
    return kind === undefined ? "new" : [kind, ...names.sort().slice(0, NAMED_MAX)].join(" ");
  }

  /** Whether a header or field cannot be ignored, or the operator has chosen to keep it. */
  #isKeyed([kind, name]: readonly string[], path: string): boolean {
    if (kind !== "header" && kind !== "field") return false;
    if (this.keptNames.includes(name)) return true;
    if (kind === "field" && ANSWER_FIELDS.has(name)) return true;
    // Tensors without an ID share no entry with those that have one.
    if (name === "id" && path.endsWith("/infer")) return true;
    // In the flag, a dot would lead into a nested field.
    return kind === "field" && (name.includes(".") || ignoredFields.parse(name) === undefined);
  }

  /** Stores the parts under a tag. Returns those that were stored under it, or null. */
  #exchange(tag: number, values: ReadonlyMap<number, number>): Map<number, number> | null {
    const words = this.#words, slot = tag % (words.length / SLOT_WORDS) * SLOT_WORDS;
    const earlier = words[slot] === tag ? new Map<number, number>() : null;
    let at = slot + PARTS_AT;
    for (let i = 0; earlier && i < words[slot + 1]; i++) {
      earlier.set(words[at + 2 * i], words[at + 2 * i + 1]);
    }
    values.forEach((value, name) => {
      words[at] = name;
      words[at + 1] = value;
      at += 2;
    });
    words[slot + 1] = values.size;
    words[slot] = tag;
    return earlier;
  }
}

/** Divides a request into parts that can be named, and one checksum of all the rest. */
function partsOf(
  { upstream, body, fields, model, isListed, inputs, report, version, edits = [] }:
    CacheableRequest,
  headers: readonly Header[],
): { prompt: number; parts: Part[] } {
  const query = upstream.url.indexOf("?"), input = inputs?.[0];
  const parts: Part[] = query < 0 ? [] : [["query", crc32(upstream.url.slice(query))]];
  parts.push(["version", version.epoch >>> 0]);
  let prompt = mixed(checksumOf(report.path), checksumOf(model));
  const add = (kind: "credential" | "field" | "header" | null, name: string, checksum: number) => {
    const labels = parts.length < PARTS_MAX ? labelsOf(name) : null;
    if (kind !== null && labels !== null) parts.push([labels[kind], checksum]);
    // A sum does not depend on the order of the fields.
    else prompt = prompt + mixed(checksumOf(name), checksum) & 0x7fffffff;
  };
  for (const [name, value] of headers) {
    const isCredential = isIdentityName(name) || CREDENTIAL_VALUE.test(value);
    add(
      namesSample(name) ? null : isCredential ? "credential" : "header",
      name,
      checksumOf(value),
    );
  }
  const hasPrompt = fields && (!isListed || fields.keys().some((name) => PROMPT_FIELDS.has(name)));
  const ofSpan = (span: Span) =>
    editedParts(body, span, edits).reduce((sum, part) => mixed(sum, checksumOf(part)), 0);
  if (!hasPrompt) add(null, "body", ofSpan({ start: 0, end: body.length }));
  for (const [name, span] of hasPrompt ? fields : []) {
    if (isRemoved(span, edits)) continue;
    const isList = input !== undefined && span.start <= input.start && input.end <= span.end;
    add(
      isList || PROMPT_FIELDS.has(name) ? null : "field",
      name,
      ofSpan(isList ? input : span),
    );
  }
  return { prompt, parts };
}

function checksumOf(value: string | Uint8Array): number {
  if (value.length > LOOP_LENGTH_MAX) return crc32(value) >>> 1;
  let sum = value.length;
  for (let i = 0; i < value.length; i++) {
    sum = mixed(sum, typeof value === "string" ? value.charCodeAt(i) : value[i]);
  }
  return sum;
}

/** Combines two checksums into one of 31 bits. */
function mixed(sum: number, added: number): number {
  const product = Math.imul(sum, 0x9e3779b1) + added & 0x7fffffff;
  return product ^ product >>> 15;
}
