// The states and endings of a model call, and the interface of the answer or batch that it serves.
//
//   claiming ⇄ waiting
//      ↓
//   sending → receiving → checking → storing → ended      Every state can also lead to `ended`.
//                  ↘ relaying ↗
import type { UnstoredReason } from "../../telemetry/proxy_reasons.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import type { NewEntries } from "../store/entry_store.ts";
import type { AnswerHead, UpstreamRequest } from "../upstream/upstream.ts";
import type { AnswerBuffer } from "./answer_buffer.ts";

export type CallState =
  /** It asks the store for leases. */
  | "claiming"
  /** Other calls have all of its keys. It holds no lease, so no two calls wait for each other. */
  | "waiting"
  /** It awaits the answer's headers. */
  | "sending"
  | "receiving"
  /** It receives an answer that will not be stored, and has given up its leases. */
  | "relaying"
  /** The owner inspects the whole answer. */
  | "checking"
  | "storing"
  | "ended";

/** The states that may follow each state. */
export const NEXT_STATES: Readonly<Record<CallState, readonly CallState[]>> = {
  claiming: ["claiming", "waiting", "sending", "ended"],
  waiting: ["waiting", "claiming", "ended"],
  sending: ["receiving", "ended"],
  receiving: ["relaying", "checking", "ended"],
  relaying: ["checking", "ended"],
  checking: ["storing", "ended"],
  storing: ["ended"],
  ended: [],
};

export type CallEnding =
  | "stored"
  /** The model has answered, but the answer is unfit or the store has refused it. */
  | "unstored"
  /** The model has answered, and the store is still writing. */
  | "storeSlow"
  /** The model was not called, because the store cannot grant the lease that the owner needs. */
  | "storeFailed"
  /** Other calls have stored all values, which the owner has looked up. */
  | "found"
  /** The upstream has failed, or the server is stopping. */
  | "failed"
  /** Nobody wants the answer any more. */
  | "unattended"
  /** Its clients have stopped the stream, and the model has other work. */
  | "preempted";

export interface CallPlan {
  readonly request: UpstreamRequest;
  readonly model: string;
  /** The keys that lack a usable value. */
  readonly keys: readonly string[];
  /** Keys with values, which are computed again only if the model gets another key anyway. */
  readonly alongKeys?: readonly string[] | undefined;
  /** Whether to ignore stored values, and to keep running calls from storing theirs. */
  readonly replaces: boolean;
  /** Whether to leave out the keys that other calls have, if any remain. */
  readonly skipsBusyKeys: boolean;
  readonly needsLease: boolean;
  readonly waitMsMax: number;
  /** The longest answer that is kept whole. */
  readonly bytesMax: number;
  /** A probe gets no grace time, because no retry could share it. */
  readonly isProbe?: boolean;
}

/** The entries of a good answer. */
export interface CallEntries extends NewEntries {
  /** The keys of a batch whose outputs must not be stored. */
  readonly faultyKeys?: ReadonlySet<string>;
  /** The keys whose stored entries stay as they are. */
  readonly keptKeys?: ReadonlySet<string> | undefined;
  /** Keys of former versions, whose entries must not reappear after the new ones have expired. */
  readonly formerKeys: readonly string[];
}

export interface CallOwner {
  /** Receives the answer. The owner publishes and finishes it. */
  readonly buffer: AnswerBuffer;
  /** The call keeps it for as long as it uses the owner's memory. */
  readonly charge: Charge;
  readonly hasClients: boolean;
  /** Whether clients have part of this answer, so that no other can replace it. */
  readonly isCommitted: boolean;
  /** Whether the last client has left a stream after receiving tokens. */
  readonly isStopped: boolean;
  /** Whether clients see the progress of an unstreamed answer, which waiting calls should too. */
  readonly showsProgress: boolean;
  /** Takes the stored values of these keys. Returns the keys that have no usable one. */
  lookUp(keys: readonly string[]): Promise<readonly string[]>;
  /** Reports that the awaited call is receiving its answer. Returns whether to keep waiting. */
  onAwaitedProgress(): boolean;
  /** Returns the request's body for these keys. */
  bodyFor(keys: readonly string[]): Bytes;
  onHead(head: AnswerHead): void;
  /** Reports a piece that the buffer has received. */
  onData(piece: Uint8Array): void;
  /** Reports that the answer is too slow to be held back until it is stored. */
  onSlow(): void;
  /** Returns the whole answer's entries, or why it must not be stored. */
  check(modelMs: number): Promise<CallEntries | UnstoredReason>;
  /** Called exactly once, and last. */
  onEnding(ending: CallEnding): void;
}
