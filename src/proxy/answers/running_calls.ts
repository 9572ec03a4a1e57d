// The model calls that this worker runs, by key.
import type { BodySource, Bytes } from "../body_source.ts";
import type { ProxyParts } from "../proxy_parts.ts";
import { cacheDirectives } from "../proxy_headers.ts";
import { type CallRequest, type CallResult, ModelCall } from "./model_call.ts";

export interface Joined {
  readonly result: CallResult;
  /** Whether another request had already started the call. */
  readonly isCollapsed: boolean;
}

/**
 * One client's share in a call. The body may be read once `joined` resolves, and closed any time.
 */
export interface Following {
  readonly joined: Promise<Joined>;
  readonly body: BodySource;
}

export class RunningCalls {
  readonly #parts: ProxyParts;
  readonly #calls = new Map<string, ModelCall>();

  constructor(parts: ProxyParts) {
    this.#parts = parts;
  }

  /** Joins the call for the request's key, or starts one. */
  follow(request: CallRequest, body: Bytes): Following {
    let reader: BodySource | null = null, isClosed = false;
    const join = async (): Promise<Joined> => {
      const { key } = request, { refreshes } = cacheDirectives(request.upstream.headers);
      let call = refreshes ? undefined : this.#calls.get(key);
      while (call !== undefined && (!await call.isCurrent() || call.isRetired)) {
        this.#forget(key, call);
        call = this.#calls.get(key);
      }
      const isCollapsed = call !== undefined;
      call ??= this.#start(request, body);
      reader = call.addReader();
      if (isClosed) reader.close();
      return { result: await call.result, isCollapsed };
    };
    const close = () => {
      isClosed = true;
      reader?.close();
    };
    return { joined: join(), body: { read: () => reader!.read(), close } };
  }

  #start(request: CallRequest, body: Bytes): ModelCall {
    const onRetired = () => this.#forget(request.key, call);
    const call: ModelCall = new ModelCall(this.#parts, request, body, onRetired);
    this.#calls.set(request.key, call);
    return call;
  }

  #forget(key: string, call: ModelCall): void {
    if (this.#calls.get(key) === call) this.#calls.delete(key);
  }
}
