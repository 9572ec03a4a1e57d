// The calls for whole answers that this worker runs, by key.
import { IdMap } from "../../runtime/id_map.ts";
import type { CallEnding } from "../calls/call_owner.ts";
import { passThrough } from "../calls/pass_through.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { AnswerSource } from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import { DeferredSource } from "../messages/deferred_source.ts";
import { Presence } from "../messages/presence.ts";
import { cancelCheck } from "./answer_review.ts";
import type { CallHomes } from "./call_homes.ts";
import type { CallRequest } from "./call_request.ts";
import { type CallHead, SharedAnswer } from "./shared_answer.ts";

export type Joined =
  /** `isCollapsed` says whether another request had already started the call. */
  | { readonly kind: "head"; readonly head: CallHead; readonly isCollapsed: boolean }
  /** The call has ended without a response. `hasCalled` says whether this request had sent it. */
  | { readonly kind: "ended"; readonly ending: CallEnding; readonly hasCalled: boolean }
  /** The request needs a call of its own. */
  | { readonly kind: "stateful" };

/** One client's share in a call. It may be read once `joined` resolves, and closed any time. */
export interface Following extends AnswerSource {
  readonly joined: Promise<Joined>;
}

const KEEPING_MODELS_MAX = 256;
/** How long a follower's headers wait for the event that says whether the answer is kept. */
const FIRST_EVENT_WAIT_MS = 100;
const STATEFUL: Joined = { kind: "stateful" };

/** Whether the request has made a model call of its own. */
export function hasOwnCall(joined: Joined): boolean {
  return joined.kind === "head" ? !joined.isCollapsed : joined.kind === "ended" && joined.hasCalled;
}

export class RunningCalls {
  readonly #parts: ProxyParts;
  readonly #homes: CallHomes;
  readonly #answers = new IdMap<SharedAnswer, string>();
  /** The models whose server kept their last answer. Waiting to share the next would be in vain. */
  readonly #keepingModels = new Set<string>();

  constructor(parts: ProxyParts, homes: CallHomes) {
    this.#parts = parts;
    this.#homes = homes;
  }

  /** Joins the call for the request's key, or starts one. It leaves the home that was entered. */
  follow(request: CallRequest, body: Bytes): Following {
    const { key, refreshes, model } = request;
    let reader: AnswerSource | null = null, isClosed = false;
    const join = async (): Promise<Joined> => {
      let answer = this.#answers.get(key);
      const isSameCheck = request.checked !== null && Boolean(answer?.request.checked);
      if (refreshes && !isSameCheck) answer = undefined;
      // After a rollback or a mismatch the key is the same, but the call may be of another version.
      if (answer && !this.#parts.versions.isCurrent(answer.request)) answer = undefined;
      while (answer !== undefined && !(await answer.call.isCurrent() && answer.call.isOpen)) {
        this.#forget(answer);
        answer = this.#answers.get(key);
      }
      const isCollapsed = answer !== undefined;
      const needsOwnState = isCollapsed && (request.needsOwnState || answer!.request.needsOwnState);
      if (isCollapsed || isClosed) {
        this.#homes.leave(key);
        cancelCheck(this.#parts, request);
      }
      if (isClosed) return { kind: "ended", ending: "unattended", hasCalled: false };
      if (needsOwnState && this.#keepingModels.has(model)) return STATEFUL;
      answer ??= this.#start(request, body);
      reader = answer.addReader();
      const result = await answer.result.promise;
      if (typeof result === "string") {
        const hasCalled = !isCollapsed && answer.call.sentAtUnixMs > 0;
        return { kind: "ended", ending: result, hasCalled };
      }
      if (needsOwnState) {
        const timeout = this.#parts.sweep.sleep(FIRST_EVENT_WAIT_MS);
        const isKept = await Promise.race([answer.isKept.promise, timeout]);
        if (isKept || isClosed) return STATEFUL;
        if (isKept === undefined) reader = this.#unlessKept(answer, reader, request, body);
      }
      const headers = isCollapsed ? result.headers : [...result.headers, ...answer.cookies];
      return { kind: "head", head: { ...result, headers }, isCollapsed };
    };
    return {
      joined: join(),
      next: (take) => reader!.next(take),
      close() {
        isClosed = true;
        reader?.close();
      },
    };
  }

  /** Returns a source of the shared answer, or of a new one if the model server keeps that. */
  #unlessKept(
    answer: SharedAnswer,
    shared: AnswerSource,
    request: CallRequest,
    body: Bytes,
  ): AnswerSource {
    const { upstream, budget } = this.#parts, client = new Presence(), charge = budget.open();
    const chosen = answer.isKept.promise.then((isKept) => {
      if (!isKept) return { status: 200, headers: [], body: shared };
      shared.close();
      // The request itself counts as one that has shared a call.
      this.#parts.statistics.add(request.model, "passedCalls");
      this.#parts.statistics.add(request.model, "extraCalls");
      return passThrough(upstream, request.upstream, body, charge, client);
    });
    return new DeferredSource(chosen, () => {
      shared.close();
      client.leave();
      charge.release();
    });
  }

  #start(request: CallRequest, body: Bytes): SharedAnswer {
    const answer: SharedAnswer = new SharedAnswer(this.#parts, request, body, () => {
      this.#forget(answer);
      this.#homes.leave(request.key);
    });
    if (!request.isProbe) this.#answers.set(request.key, answer);
    if (request.needsOwnState) {
      const models = this.#keepingModels;
      void answer.isKept.promise.then((isKept) => {
        if (isKept === false) models.delete(request.model);
        else if (isKept && models.size < KEEPING_MODELS_MAX) models.add(request.model);
      });
    }
    return answer;
  }

  #forget(answer: SharedAnswer): void {
    const { key } = answer.request;
    if (this.#answers.get(key) === answer) this.#answers.delete(key);
  }
}
