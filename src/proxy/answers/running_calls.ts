// The model calls that this worker runs, by key.
import { sleep } from "../../runtime/sleep.ts";
import type { BodySource, Bytes } from "../body_source.ts";
import type { ProxyParts } from "../proxy_parts.ts";
import { type CallRequest, type CallResult, ModelCall } from "./model_call.ts";

export interface Joined {
  /** `stateful` means that the request needs a call of its own. */
  readonly result: CallResult | "stateful";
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

const KEEPING_MODELS_MAX = 256;
/** How long a follower's headers wait for the event that says whether the answer is kept. */
const FIRST_EVENT_WAIT_MS = 100;

export class RunningCalls {
  readonly #parts: ProxyParts;
  readonly #calls = new Map<string, ModelCall>();
  /** The models whose server kept their last answer. Waiting to share the next would be in vain. */
  readonly #keepingModels = new Set<string>();

  constructor(parts: ProxyParts) {
    this.#parts = parts;
  }

  /** Joins the call for the request's key, or starts one. */
  follow(request: CallRequest, body: Bytes): Following {
    let reader: BodySource | null = null, isClosed = false;
    const join = async (): Promise<Joined> => {
      const { key, refreshes } = request;
      let call = refreshes ? undefined : this.#calls.get(key);
      if (request.impliesDeparture) call?.noteDeparture();
      while (call !== undefined && (!await call.isCurrent() || call.isRetired)) {
        this.#forget(key, call);
        call = this.#calls.get(key);
      }
      const isCollapsed = call !== undefined;
      const needsOwnState = isCollapsed && (request.needsOwnState || call!.request.needsOwnState);
      const own = { result: "stateful", isCollapsed: false } as const;
      if (needsOwnState && this.#keepingModels.has(request.model)) return own;
      if (isClosed && !isCollapsed) return { result: "failed", isCollapsed };
      call ??= this.#start(request, body);
      if (!isClosed) reader = call.addReader();
      const result = await call.result;
      if (needsOwnState && reader !== null && typeof result === "object") {
        const isKept = await Promise.race([call.isKept, sleep(FIRST_EVENT_WAIT_MS)]);
        if (isKept) return own;
        if (isKept === undefined) reader = this.#unlessKept(call, reader, request, body);
        if (isClosed) reader.close();
      }
      return { result, isCollapsed };
    };
    const close = () => {
      isClosed = true;
      reader?.close();
    };
    return { joined: join(), body: { read: () => reader!.read(), close } };
  }

  /** Returns a source of the call's answer, or of a new one if the model server keeps that. */
  #unlessKept(call: ModelCall, shared: BodySource, request: CallRequest, body: Bytes): BodySource {
    const abort = new AbortController();
    const chosen = call.isKept.then(async (isKept) => {
      if (!isKept) return shared;
      shared.close();
      const answer = await this.#parts.upstream.send(request.upstream, body, abort.signal);
      return answer.status === 200 ? answer.body : (answer.body.close(), shared);
    }).catch(() => shared);
    const close = () => {
      abort.abort();
      shared.close();
      void chosen.then((source) => source.close());
    };
    // Reading a closed source fails, which cuts the response.
    return { read: async () => await (await chosen).read(), close };
  }

  #start(request: CallRequest, body: Bytes): ModelCall {
    const onRetired = () => this.#forget(request.key, call);
    const call: ModelCall = new ModelCall(this.#parts, request, body, onRetired);
    this.#calls.set(request.key, call);
    if (request.needsOwnState) {
      const models = this.#keepingModels;
      void call.isKept.then((isKept) => {
        if (isKept === false) models.delete(request.model);
        else if (isKept && models.size < KEEPING_MODELS_MAX) models.add(request.model);
      });
    }
    return call;
  }

  #forget(key: string, call: ModelCall): void {
    if (this.#calls.get(key) === call) this.#calls.delete(key);
  }
}
