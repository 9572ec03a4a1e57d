// The credentials that an upstream has refused, and has not accepted since. Their requests get no hits,
// on any of the node's workers. A 401 counts for all models, as does a 400 that rejects the key. A 403
// counts for the model that was asked for.
import { latin1 } from "../../bytes/latin1.ts";
import { remembered } from "../../bytes/memoized.ts";
import { CREDENTIALS } from "../../config/proxy_settings.ts";
import { REJECTED_KEY_STATUS, rejectsKey } from "../apis/rejected_key.ts";
import type { CacheKeys } from "../keys/cache_key.ts";
import type { BodySource, Bytes } from "../messages/body_source.ts";
import type { Header } from "../messages/proxy_headers.ts";
import { runsModel } from "../outcomes/request_purpose.ts";
import type { SharedSet } from "../resources/shared_set.ts";
import type { AnswerSink, Exchange, Upstream, UpstreamRequest } from "../upstream/upstream.ts";
import { checksumOf } from "../versions/named_version.ts";
import { mayIdentify, QUERY_KEY } from "../versions/scopes.ts";

const UNAUTHORIZED = 401;
const FORBIDDEN = 403;
/** How much of an error is searched for its reason. */
const ERROR_BYTES_MAX: number = 4096;

/** It sees the answers by standing in for the upstream. */
export class RefusedClients implements Upstream {
  readonly #clientOf = remembered(clientOf);

  /** A client that is displaced from the set loses its hits when its warranties lapse. */
  constructor(readonly upstream: Upstream, readonly keys: CacheKeys, readonly refused: SharedSet) {}

  has(request: UpstreamRequest, model: string | undefined): boolean {
    const name = this.#nameOf(request);
    return this.refused.has(name) ||
      model !== undefined && this.refused.has(name, checksumOf(model));
  }

  send(request: UpstreamRequest, body: Bytes | BodySource, sink: AnswerSink): Exchange {
    const { method, url, model } = request;
    // A health check succeeds with any key, and so may a call that was sent before the refusal.
    const mayRestore = this.has(request, model) && runsModel(method, url.split("?", 1)[0]);
    let error: string | null = null;
    return this.upstream.send(request, body, {
      onHead: (head) => {
        if (head.status === UNAUTHORIZED) this.refused.add(this.#nameOf(request));
        else if (head.status === FORBIDDEN && model !== undefined) {
          this.refused.add(this.#nameOf(request), checksumOf(model));
        } else if (mayRestore && head.status < 300) this.#restore(request);
        if (head.status === REJECTED_KEY_STATUS) error = "";
        sink.onHead(head);
      },
      onData: (piece) => {
        if (error !== null && error.length < ERROR_BYTES_MAX) {
          error += latin1(piece.subarray(0, ERROR_BYTES_MAX - error.length));
          if (rejectsKey(error)) this.refused.add(this.#nameOf(request));
        }
        sink.onData(piece);
      },
      onEnd: () => sink.onEnd(),
      onFailure: (error) => sink.onFailure(error),
    });
  }

  isAwaited(url: string): boolean {
    return this.upstream.isAwaited(url);
  }

  #restore(request: UpstreamRequest): void {
    const name = this.#nameOf(request);
    this.refused.delete(name);
    if (request.model !== undefined) this.refused.delete(name, checksumOf(request.model));
  }

  #nameOf({ url, headers }: UpstreamRequest): string {
    return this.#clientOf(url, this.keys.headers.withCredentials(headers));
  }
}

/** Without a known credential, any header of the key may identify the client. */
function clientOf(url: string, headers: readonly Header[]): string {
  const credentials = headers.filter(([name]) => CREDENTIALS.test(name));
  const identifying = credentials.length > 0 ? credentials : headers.filter(mayIdentify);
  return `${url.split("/", 3)[2]}${QUERY_KEY.exec(url)?.[0].slice(1) ?? ""} ${identifying}`;
}
