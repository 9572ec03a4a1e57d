// The keys of a request's whole answer, computed without a pause.
import { type CacheKeys, type KeyedRequest, prefixOf } from "../../../src/proxy/keys/cache_key.ts";
import { formerAnswerHashes } from "../../../src/proxy/keys/former_keys.ts";
import { endHash } from "../../../src/proxy/keys/key_hasher.ts";

export function answerKeysOf(
  keys: CacheKeys,
  request: KeyedRequest,
): { key: string; former: string[] } {
  const hashes = [() => keys.beginAnswer(request), ...formerAnswerHashes(keys, request)];
  const [key, ...former] = hashes.map((begin) => {
    begin();
    return endHash(prefixOf(request.model));
  });
  return { key, former };
}
