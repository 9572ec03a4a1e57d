// The paths that have answered in their API's shape since the start, and in no other since.
//
// Users have their own routes with names such as `/classify`, which may have side effects. Until a
// path is proven, each miss is a probe: it is sent unchanged, for one client, and only once. A route
// may serve several purposes, so each query, model and kind of request is proven by itself.
import { SharedSet } from "../shared_set.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import type { Api } from "./api.ts";

interface ShapedRequest {
  readonly upstream: UpstreamRequest;
  readonly api: Api;
  readonly model: string;
}

export class ProvenPaths {
  readonly #paths: SharedSet;

  constructor(memory: SharedArrayBuffer) {
    this.#paths = new SharedSet(memory);
  }

  has(request: ShapedRequest): boolean {
    return this.#paths.has(addressOf(request));
  }

  /** Records whether an answer with status 200 had the shape. */
  note(request: ShapedRequest, hasShape: boolean): void {
    if (hasShape) this.#paths.add(addressOf(request));
    else this.#paths.delete(addressOf(request));
  }
}

function addressOf({ upstream, api, model }: ShapedRequest): string {
  return `${upstream.url}\n${api.name}\n${model}`;
}
