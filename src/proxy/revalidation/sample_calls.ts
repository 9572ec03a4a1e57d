// The model calls in the background and for measuring noise. Their answers are only compared, so they
// claim no keys, and their failures reach no client.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { REJECTED_KEY_STATUS } from "../apis/rejected_key.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import { CACHED_BYTES_MAX, PIECE_BYTES_MAX } from "../resources/proxy_limits.ts";
import type { Swept } from "../resources/sweep.ts";
import type { AnswerHead } from "../upstream/upstream.ts";
import type { CheckedRequest, CheckParts } from "./check_parts.ts";
import { isQuotaLow } from "./rate_limits.ts";
import type { Reading } from "./sample.ts";

/** A request's distinct inputs. */
export interface SampleInputs {
  readonly count: number;
  /** The request's `vectorFormat()`. */
  readonly format: string;
  /** Returns a request with these inputs. */
  bodyFor(indexes: readonly number[]): Bytes;
  /** Returns an answer for each input, or null. */
  split(answer: Bytes, indexes: readonly number[], head: AnswerHead): Promise<Reading[] | null>;
}

export class SampleCalls {
  hasFailed = false;
  isQuotaLow = false;
  #head: AnswerHead | null = null;

  /** A call is cancelled once `isWanted` returns false. */
  constructor(
    readonly parts: CheckParts,
    readonly request: CheckedRequest,
    readonly inputs: SampleInputs,
    readonly charge: Charge,
    readonly isWanted: () => boolean,
  ) {}

  /** Returns an answer for each input, or null if the call fails in any way. */
  async ask(indexes: readonly number[]): Promise<Reading[] | null> {
    const { statistics, sweep, budget } = this.parts;
    const { model } = this.request;
    this.hasFailed ||= !this.isWanted();
    if (this.hasFailed) return null;
    const body = this.inputs.bodyFor(indexes);
    const sentAtMs = sweep.nowMs();
    this.charge.add(body.length);
    budget.endTurn(this.charge);
    statistics.add(model, "calls");
    statistics.add(model, "extraCalls");
    const answer = await this.#send(body);
    statistics.add(model, "callMs", sweep.nowMs() - sentAtMs);
    const answers = answer && await this.inputs.split(answer, indexes, this.#head!);
    if (answers === null) statistics.notStored(model, answer === null ? "status" : "incomplete");
    this.hasFailed = answers === null;
    return answers;
  }

  #send(body: Bytes): Promise<Bytes | null> {
    const { upstream, sweep } = this.parts;
    const { promise, resolve } = Promise.withResolvers<Bytes | null>();
    const pieces: Bytes[] = [];
    let lengthBytes = 0;
    const end = (answer: Bytes | null): void => {
      sweep.delete(watcher);
      exchange.cancel();
      resolve(answer);
    };
    const watcher: Swept = {
      sweepIndex: -1,
      onSweep: () => {
        if (!this.isWanted()) end(null);
      },
    };
    // The client's connection goes on to other requests.
    const request = { ...this.request.upstream, isAudit: true, sender: undefined };
    const exchange = upstream.send(request, body, {
      onHead: (head) => {
        this.#head = head;
        this.isQuotaLow ||= isQuotaLow(head.headers);
        // Only its body shows refused_clients.ts whether such an error rejects the key.
        if (head.status !== 200 && head.status !== REJECTED_KEY_STATUS) end(null);
      },
      onData: (piece) => {
        lengthBytes += piece.length;
        if (lengthBytes > (this.charge.isExhausted ? PIECE_BYTES_MAX : CACHED_BYTES_MAX)) {
          return end(null);
        }
        this.charge.add(2 * piece.length);
        pieces.push(new Uint8Array(piece));
      },
      onEnd: () => end(this.#head!.status === 200 ? joinBytes(pieces) : null),
      onFailure: () => end(null),
    });
    sweep.add(watcher);
    return promise;
  }
}
