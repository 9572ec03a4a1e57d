// One attempt to run commands on the primary of a shard group. It decides which may be sent again.
//
// A write is repeated only after a refusal. The refusal is conclusive, because a batch goes to one
// node.
import { FORWARD_ANSWER_MS, FORWARD_WRITE_MS } from "../../limits.ts";
import {
  isLeading,
  type MemberFacts,
  type SharedClusterState,
} from "../../process/shared_cluster_state.ts";
import type { LeaseHolders } from "../../session.ts";
import { type BatchReply, decodeBatchReply, encodeBatch, NO_EPOCH } from "../command_batch.ts";
import type { ForwardedCommand } from "./forwarded_command.ts";
import {
  errorReply,
  isError,
  isInterrupted,
  isRefusal,
  NO_ANSWER,
  NOT_SERVED,
} from "./forwarding_errors.ts";
import type { NodeRequests } from "./node_requests.ts";

const BATCH_BYTES_MAX = 262_144;
/** This is less, because a client that stops reading keeps the replies of its last batch. */
const BATCH_REPLY_BYTES_MAX = 65_536;
/** A worker's pending batches share this size, because both nodes and NATS hold copies of each. */
const SHARED_BYTES = 1_048_576;

/** What the commands of one attempt have in common. */
export interface AttemptOptions {
  readonly level: number;
  readonly database: number;
  readonly holders: LeaseHolders;
  /** From this time on, an attempt that fails returns an error. */
  readonly endsAtMs: number;
  /** Whether the caller relies on the `epoch` of a read. */
  readonly needsEpoch?: boolean;
}

/** The replies of the first commands. The others must be sent again. */
export interface Attempt extends BatchReply {
  /** Whether the replies come from the primary, and not from a failure to reach it. */
  readonly isAnswered: boolean;
}

export class PrimaryRequests {
  readonly #requests: NodeRequests;
  readonly #cluster: SharedClusterState;
  #pendingCount: number = 0;

  constructor(requests: NodeRequests, cluster: SharedClusterState) {
    this.#requests = requests;
    this.#cluster = cluster;
  }

  /** The size at which the next batch takes no further command. */
  get batchBytesMax(): number {
    return Math.min(BATCH_BYTES_MAX, Math.ceil(SHARED_BYTES / (this.#pendingCount + 1)));
  }

  /** The size of its replies at which the owner runs no further command. */
  get replyBytesMax(): number {
    return Math.min(BATCH_REPLY_BYTES_MAX, this.batchBytesMax);
  }

  /** Returns the member that takes the group's commands now. During a switch-over, none does. */
  primaryOf(group: number): MemberFacts | undefined {
    return this.#cluster.membersOf(group).find((each) => isLeading(each) && !each.isSwitching);
  }

  async attempt(
    group: number,
    commands: readonly ForwardedCommand[],
    { level, database, holders, endsAtMs, needsEpoch }: AttemptOptions,
  ): Promise<Attempt> {
    const failed = (error: Uint8Array): Attempt =>
      unanswered(performance.now() >= endsAtMs ? [error] : []);
    const primary = this.primaryOf(group);
    if (primary === undefined) return failed(NOT_SERVED);
    const { inbox, epoch } = primary;
    const isReplaced = (): boolean =>
      this.#cluster.membersOf(group).some((each) => isLeading(each) && each.epoch > epoch);
    const lastWrite = commands.findLastIndex(({ isRead }) => !isRead);
    const isRead = lastWrite < 0;
    const { replyBytesMax } = this;
    // A single read is cheaper by itself. Only the reply to a batch has the primary's own epoch.
    const isBatch = commands.length > 1 || !isRead || needsEpoch === true;
    const contents = isBatch ? { args: encodeBatch({ commands, replyBytesMax }) } : commands[0];
    this.#pendingCount++;
    const message = await this.#requests.ask(
      { group, level, database, holders, ...contents },
      {
        timeoutMs: isRead ? FORWARD_ANSWER_MS : FORWARD_WRITE_MS,
        kind: isRead ? "read" : "write",
        inbox,
        isReplaced,
      },
    );
    this.#pendingCount--;
    if (message === null) {
      return isRead ? failed(timedOut(group)) : unanswered(commands.map(() => NO_ANSWER));
    }
    const isScript = commands[0].isScript === true;
    if (isBatch ? isError(message) : isRefusal(message, isScript)) return failed(message);
    const answer = isBatch
      ? decodeBatchReply(message)
      : { epoch: isReplaced() ? NO_EPOCH : epoch, replies: [message] };
    // An interrupted read is repeated, unless it would then see a later write.
    const repeated = answer.replies.findIndex((reply, i) => i > lastWrite && isInterrupted(reply));
    if (repeated === 0) return failed(timedOut(group));
    if (repeated > 0) answer.replies.length = repeated;
    return { ...answer, isAnswered: true };
  }
}

function unanswered(replies: Uint8Array[]): Attempt {
  return { epoch: NO_EPOCH, replies, isAnswered: false };
}

function timedOut(group: number): Uint8Array {
  return errorReply(`ERR Timeout limit was reached: shard group ${group} has not answered`);
}
