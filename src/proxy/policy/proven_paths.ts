// The paths that have answered in their API's shape since the start, and in no other since.
//
// Users have their own routes with names such as `/classify`, which may have side effects. Until a
// path is proven, each miss is a probe: it is sent unchanged, and for one client. A route
// may serve several purposes, so each query, model and kind of request is proven by itself.
//
// Such a route may also refer to its inputs by position. It therefore gets only whole batches, unless
// its last answer has identified one of the API's makers.
import type { Api } from "../apis/api.ts";
import type { Header } from "../messages/proxy_headers.ts";
import { SharedSet } from "../resources/shared_set.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";

interface ShapedRequest {
  readonly upstream: UpstreamRequest;
  readonly api: Api;
  readonly model: string;
}

/** Long enough for most rolling deployments of a model. */
const SUSPENSION_PERIOD_MS = 3_600_000;

export class ProvenPaths {
  readonly #paths: SharedSet;

  constructor(memory: SharedArrayBuffer) {
    this.#paths = new SharedSet(memory);
  }

  has(request: ShapedRequest): boolean {
    return this.#paths.has(addressOf(request));
  }

  /** Whether a call may leave out some of the inputs of a batch for this path. */
  allowsParts(request: ShapedRequest): boolean {
    if (request.api.shape === undefined) return true;
    return this.has(request) && this.#paths.has(`maker ${addressOf(request)}`);
  }

  /** Records whether the `id` or the headers of an answer identify one of the API's makers. */
  noteMaker(request: ShapedRequest, id: unknown, headers: readonly Header[]): void {
    const { makerId, makerHeaders } = request.api.shape!;
    const isOfMaker = typeof id === "string" && makerId?.test(id) ||
      headers.some(([name]) => makerHeaders?.includes(name));
    const text = `maker ${addressOf(request)}`;
    if (isOfMaker) this.#paths.add(text);
    else this.#paths.delete(text);
  }

  /** Records whether an answer with status 200 had the shape. */
  note(request: ShapedRequest, hasShape: boolean): void {
    const address = addressOf(request);
    const isBarred = this.#paths.has(`own ${address}`) || this.#paths.has(suspensionOf(address, 0));
    if (hasShape && !isBarred) this.#paths.add(address);
    else this.#paths.delete(address);
  }

  /** Keeps a path unproven until a restart, because it has results in a form of its own. */
  markAsOwn(request: ShapedRequest): void {
    const address = addressOf(request);
    this.#paths.add(`own ${address}`);
    this.#paths.delete(address);
  }

  /** Keeps a path unproven for one to two periods, because its answers did not fit together. */
  suspend(request: ShapedRequest): void {
    const address = addressOf(request);
    this.#paths.add(suspensionOf(address, 0));
    this.#paths.add(suspensionOf(address, 1));
    this.#paths.delete(address);
  }
}

function addressOf({ upstream, api, model }: ShapedRequest): string {
  return `${upstream.url}\n${api.name}\n${model}`;
}

function suspensionOf(address: string, periodsAhead: number): string {
  return `${Math.floor(Date.now() / SUSPENSION_PERIOD_MS) + periodsAhead} ${address}`;
}
