// The signs that a request to Triton, KServe or MLServer depends on the server's state: it is a step
// of a sequence, or its tensors are in shared memory.
import { constants, unzipSync } from "node:zlib";
import { includesAscii } from "../../runtime/byte_text.ts";
import { fieldsOf, type ParsedBody, valueAt } from "../apis/request_kind.ts";
import { headerValue } from "../messages/proxy_headers.ts";
import { INFLATED_BYTES_MAX } from "../resources/proxy_limits.ts";
import type { RequestPacer } from "../resources/request_pacer.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import { jsonLengthOf } from "./tensor_content.ts";

const MODEL_URL = /^[^?]*\/v2\/models\/[^?]+\/(?:infer|generate)(?:\?|$)/;
/** Triton's `/generate` also takes its parameters at the top level. */
const SEQUENCE_FIELDS: readonly string[] = ["id", "start", "end"]
  .flatMap((name) => [`parameters.sequence_${name}`, `sequence_${name}`]);
const SEQUENCE: Uint8Array = new TextEncoder().encode('"sequence_');
const SHARED_MEMORY: Uint8Array = new TextEncoder().encode('"shared_memory_region"');
/** The JSON before binary tensors usually fits into this much compressed data. */
const FIRST_ATTEMPT_BYTES = 512;

/** Also returns true for a compressed request that cannot be read within the limit. */
export function mayUseState(
  { url, headers }: UpstreamRequest,
  request: ParsedBody,
  pacer: RequestPacer,
): boolean | Promise<boolean> {
  if (!MODEL_URL.test(url)) return false;
  if (request.fields !== null) return namesState(request);
  const jsonBytes = jsonLengthOf(headers) || Infinity;
  const startsWithState = (plain: Uint8Array): boolean => {
    const body = plain.subarray(0, jsonBytes);
    return namesState({ body, fields: fieldsOf(body) });
  };
  const encoding = headerValue(headers, "content-encoding") || "identity";
  if (encoding.toLowerCase() === "identity") return startsWithState(request.body);
  return pacer.wait().then(() => {
    const plain = inflateStart(request.body, jsonBytes);
    return plain === null || startsWithState(plain);
  });
}

function namesState(json: ParsedBody): boolean {
  if (includesAscii(json.body, SHARED_MEMORY)) return true;
  // The server may still read JSON that is ambiguous.
  if (json.fields === null) return includesAscii(json.body, SEQUENCE);
  return SEQUENCE_FIELDS.some((path) => valueAt(json, path));
}

/**
 * Returns at least `wantedBytes` of gzip or zlib data, or all of it. Returns null if the data is
 * invalid, or exceeds the limit before that.
 */
function inflateStart(data: Uint8Array, wantedBytes: number): Uint8Array | null {
  const options = { maxOutputLength: INFLATED_BYTES_MAX, finishFlush: constants.Z_SYNC_FLUSH };
  let inputBytes = wantedBytes === Infinity ? INFLATED_BYTES_MAX : FIRST_ATTEMPT_BYTES;
  try {
    for (; inputBytes <= INFLATED_BYTES_MAX; inputBytes *= 2) {
      const plain = unzipSync(data.subarray(0, inputBytes), options);
      if (plain.length >= wantedBytes || inputBytes >= data.length) return plain;
    }
    return null;
  } catch {
    return null;
  }
}
