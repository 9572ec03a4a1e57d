// The paths that have answered in their API's shape since the start, and in no other since.
//
// Users have their own routes with names such as `/classify`, which may have side effects. Until a
// path is proven, each miss is a probe: it is sent unchanged, for one client, and only once.
import { SharedSet } from "../shared_set.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";

export class ProvenPaths {
  readonly #paths: SharedSet;

  constructor(memory: SharedArrayBuffer) {
    this.#paths = new SharedSet(memory);
  }

  has(request: UpstreamRequest): boolean {
    return this.#paths.has(addressOf(request));
  }

  /** Records whether an answer with status 200 had the shape. */
  note(request: UpstreamRequest, hasShape: boolean): void {
    if (hasShape) this.#paths.add(addressOf(request));
    else this.#paths.delete(addressOf(request));
  }
}

function addressOf({ url }: UpstreamRequest): string {
  return url.split("?", 1)[0];
}
