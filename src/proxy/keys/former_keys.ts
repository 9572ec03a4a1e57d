// The keys under which a request's entries may have been stored before: by an earlier release, or
// under another version that answers name. They are read after a miss, but never written.
//
// The first version of the keys hashed the body as it was sent, and more headers. The second had no
// edits (body_edits.ts). The third numbered tool calls only in `messages`.
import { remembered } from "../../bytes/memoized.ts";
import type { Input } from "../batches/batch_request.ts";
import type { Span } from "../json_spans.ts";
import {
  type CacheKeys,
  headBytes,
  inputKeys,
  isFrame,
  type KeyedRequest,
  prefixOf,
} from "./cache_key.ts";
import { thirdVersionEdits } from "./hashed_fields.ts";
import { addToHash, beginHash, endHash } from "./key_hasher.ts";

/** Returns the key of an input, or without one that of the whole answer. */
export type KeyOf = (input?: Input) => string;

const headOf = remembered(headBytes);

/** Returns a function for each former kind of key, newest first. `list` has a batch's inputs. */
export function formerKeysOf(keys: CacheKeys, request: KeyedRequest, list?: Span): KeyOf[] {
  const { api, isListed, version } = request;
  const keyOf = (variant: KeyedRequest): KeyOf =>
    list ? keys.ofInputs(variant, list, api.list!.outputs) as KeyOf : () => keys.ofAnswer(variant);
  const salted = (namedSalt: string) => ({ salt: version?.salt ?? "", namedSalts: [namedSalt] });
  const namedSalts = version?.namedSalts ?? [""];
  const found = namedSalts.slice(1)
    .map((namedSalt) => keyOf({ ...request, version: salted(namedSalt) }));
  const edits = thirdVersionEdits(api, keys.editsOf(request));
  const hasThirdKeys = edits.length < keys.editsOf(request).length;
  for (const namedSalt of hasThirdKeys ? namedSalts : []) {
    found.push(keyOf({ ...request, version: salted(namedSalt), edits }));
  }
  if (version?.salt || isFrame(request)) return found;
  if (edits.length > 0) {
    found.push(keyOf({ ...request, version: salted(""), edits: [] }));
  }
  if (api.hasFirstKeys || isListed) found.push(firstKeys(keys, request, list));
  return found;
}

function firstKeys(keys: CacheKeys, request: KeyedRequest, list: Span | undefined): KeyOf {
  const { upstream, body, model } = request;
  const kind = list ? `input at ${list.start}` : "answer";
  beginHash(headOf(kind, upstream.url, keys.headers.ofFirstKeys(upstream.headers)));
  addToHash(body, 0, list?.start);
  if (list) addToHash(body, list.end);
  const hash = endHash("");
  return list ? inputKeys(request, hash) as KeyOf : () => prefixOf(model) + hash;
}
