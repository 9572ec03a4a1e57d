// The current and former keys of one request's whole answer. A long body is hashed in time slices,
// and only once for each key.
import type { RequestPacer } from "../resources/request_pacer.ts";
import { type CacheKeys, type KeyedRequest, prefixOf } from "./cache_key.ts";
import { formerAnswerHashes } from "./former_keys.ts";
import { endHash, endHashInSteps } from "./key_hasher.ts";

type Key = string | Promise<string>;

/** Hashing this much takes about one time slice. */
export const UNPACED_BYTES_MAX = 256 * 1024;

export class AnswerKeys {
  readonly current: Key;
  #former: (() => Key)[] | null = null;

  constructor(
    readonly keys: CacheKeys,
    readonly pacer: RequestPacer,
    readonly request: KeyedRequest,
  ) {
    keys.beginAnswer(request);
    this.current = this.#endHash();
  }

  /** A function for each former key, newest first. */
  get former(): readonly (() => Key)[] {
    this.#former ??= formerAnswerHashes(this.keys, this.request).map((begin) => {
      let key: Key | undefined;
      return () => {
        if (key !== undefined) return key;
        begin();
        key = this.#endHash();
        return key;
      };
    });
    return this.#former;
  }

  allFormer(): Promise<string[]> {
    return Array.fromAsync(this.former, (keyOf) => keyOf());
  }

  #endHash(): Key {
    const prefix = prefixOf(this.request.model);
    const isLong = this.request.body.length > UNPACED_BYTES_MAX;
    return isLong ? this.pacer.run(endHashInSteps(prefix)) : prefix + endHash("");
  }
}
