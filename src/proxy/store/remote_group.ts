// Runs tasks on the primary of a shard group, when that is another node. A lookup also goes to the
// replicas if the primary is late or has failed.
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import type { Config } from "../../config/config.ts";
import { ProcessState } from "../../config/settings.ts";
import { PROXY_LEASE_MS } from "../../limits.ts";
import type { SendOptions } from "../../process/node_inboxes.ts";
import { isLeading, type MemberFacts } from "../../process/shared_cluster_state.ts";
import { VERSIONS_KEY } from "../../process/shared_versions.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import {
  decodeReplies,
  encodeRequest,
  MESSAGE_BYTES_MAX,
} from "../../server/entries/entry_messages.ts";
import type { EntryHost, EntryRunner } from "../../server/entries/entry_runner.ts";
import {
  type Bytes,
  COMMAND_OF,
  type EntryReply,
  type EntryTask,
  needsLog,
  releaseOf,
} from "../../server/entries/entry_task.ts";
import { replyForError } from "../../server/entries/entry_writer.ts";
import { CONSISTENCY_ONE } from "../../session.ts";
import type { BufferBudget } from "../resources/buffer_budget.ts";
import { STORE_WAIT_MS_MAX } from "../resources/proxy_limits.ts";
import { STEP_MS } from "../resources/request_pacer.ts";
import type { Sweep } from "../resources/sweep.ts";
import { type Asked, firstAnswer } from "./replica_lookup.ts";
import type { ServingNodes } from "./serving_nodes.ts";

/** How long a silent primary has to answer a PING. */
const PING_MS = 1000;
/** The keys of one MGET, whose reply has no limit of its own. */
const MGET_KEYS_MAX = 256;
const LOOKUP: SendOptions = { timeoutMs: STORE_WAIT_MS_MAX, isRead: true };
const DOLLAR = 36, MINUS = 45;
const encoder = new TextEncoder();

export interface ClusterParts extends Pick<EntryHost, "engine" | "pause"> {
  readonly local: EntryRunner;
  readonly sweep: Sweep;
  readonly budget: BufferBudget;
  readonly servingNodes: ServingNodes;
}

export class RemoteGroup {
  readonly #parts: ClusterParts;
  readonly #number: number;
  /** The epoch of the primary that has let a request time out, and has answered nothing since. */
  #silentEpoch: number | null = null;
  /** While no primary is known: when the group starts to count as down. */
  #awaitedUntilMs: number | null = null;

  constructor(parts: ClusterParts, number: number) {
    this.#parts = parts;
    this.#number = number;
  }

  async run(task: EntryTask): Promise<EntryReply[]> {
    const { keys, space } = task, replies: EntryReply[] = [];
    for (let countMax = keys.length; replies.length < keys.length;) {
      const next = this.#ownRefusal(task) ?? await this.#runSome(task, replies.length, countMax);
      if (typeof next === "string") {
        return keys.map((_, i) => i < replies.length ? replies[i] : next);
      }
      for (const reply of next) replies.push(space === undefined ? reply : keep(reply, space));
      // Do not send many more keys than a reply has space for.
      countMax = 2 * next.length;
    }
    return replies;
  }

  get #members(): readonly MemberFacts[] {
    return this.#parts.engine.services.cluster!.membersOf(this.#number);
  }

  /** The epoch of the latest primary that is known, or 0. */
  get #epoch(): number {
    return Math.max(0, ...this.#members.filter(isLeading).map(({ epoch }) => epoch));
  }

  get #isSilent(): boolean {
    return this.#silentEpoch !== null && this.#epoch <= this.#silentEpoch;
  }

  /** Returns the reply for all keys if this node may not send the task now. `moved` has it retried. */
  #ownRefusal(task: EntryTask): "failed" | "moved" | null {
    const { local, engine: { clock, services: { config, settings } } } = this.#parts;
    if (local.isClosed || settings.state === ProcessState.STARTING) return "failed";
    // Without the versions of its models, a node could not even use its own entries.
    if (config.clusterForward !== "yes" && task.keys[0] !== VERSIONS_KEY) return "failed";
    const isGet = COMMAND_OF[task.verb].startsWith("GET");
    const pauseEndsAtMs = isGet ? settings.pauseOfAllEndsAtMs : settings.pauseEndsAtMs;
    return pauseEndsAtMs > clock.nowMs() ? "moved" : null;
  }

  /** Returns the reply for all keys if the primary cannot be asked now. */
  #primaryRefusal(): "failed" | "moved" | null {
    if (this.#isSilent) return "failed";
    if (this.#members.some((each) => each.isSwitching && each.health === "alive")) return "moved";
    if (!this.#members.some(isLeading)) {
      // A node that has just started may not yet have heard of the primary.
      const isDown = this.#members.some(({ health }) => health !== "alive");
      const nowMs = this.#parts.sweep.nowMs();
      this.#awaitedUntilMs ??= nowMs + STORE_WAIT_MS_MAX;
      return isDown || nowMs >= this.#awaitedUntilMs ? "failed" : "moved";
    }
    this.#awaitedUntilMs = null;
    return null;
  }

  /** Returns the inboxes of the replicas that may answer the task. */
  #replicasFor(task: EntryTask): string[] {
    if (!suitsReplica(task, this.#parts.engine.services.config) || needsLog(task)) return [];
    return this.#members.flatMap(({ role, health, inbox }) =>
      role === "replica" && health === "alive" ? [inbox] : []
    );
  }

  /** Sends one request. Returns the replies for some keys from `from` on, or one reply for all. */
  async #runSome(task: EntryTask, from: number, countMax: number): Promise<EntryReply[] | string> {
    const refusal = this.#primaryRefusal();
    const replicas = this.#replicasFor(task);
    if (refusal !== null && replicas.length === 0) return refusal;
    const { keys, tokens, entries } = task, end = Math.min(keys.length, from + countMax);
    const charge = this.#parts.budget.open(), values: Uint8Array[] = [];
    let to = from;
    let pausesAtMs = performance.now() + STEP_MS;
    for (let bytes = 0; to < end && bytes < MESSAGE_BYTES_MAX; to++) {
      if (entries !== undefined) values.push(entries.encode(keys[to], charge));
      bytes += keys[to].length + (values.at(-1)?.length ?? 0);
      // Packing the vectors of one message takes many steps.
      if (entries === undefined || performance.now() < pausesAtMs) continue;
      await this.#parts.pause();
      pausesAtMs = performance.now() + STEP_MS;
    }
    const part = { ...task, keys: keys.slice(from, to), tokens: tokens?.slice(from, to) };
    const args = encodeRequest(part, values);
    const ask = (): Asked => this.#askPrimary(part, args);
    const message = replicas.length === 0 ? await ask() : await firstAnswer(
      this.#parts,
      refusal === null ? { name: `${this.#number} ${this.#epoch}`, ask } : null,
      replicas.map((inbox) => ({ name: inbox, ask: () => this.#send(args, { ...LOOKUP, inbox }) })),
    );
    charge.release();
    if (message === null) return refusal ?? "failed";
    if (message[0] !== MINUS) return decodeReplies(message);
    return task.space === undefined ? errorOf(message) : this.#readFromOlderNode(part.keys);
  }

  async #readFromOlderNode(keys: readonly string[]): Promise<EntryReply[] | string> {
    const args = ["MGET", ...keys.slice(0, MGET_KEYS_MAX)].map((word) => encoder.encode(word));
    const message = await this.#sendToPrimary(args, LOOKUP);
    if (message === null) return "failed";
    if (message[0] === MINUS) return errorOf(message);
    const cursor = new ReplyCursor(message, 1);
    return Array.from({ length: cursor.number() }, () => {
      const isValue = cursor.type() === DOLLAR, lengthBytes = cursor.number();
      return isValue ? message.subarray(cursor.skip(lengthBytes), cursor.at - 2) as Bytes : null;
    });
  }

  /** Gives up the leases of a reply that arrives too late. */
  async #askPrimary(task: EntryTask, args: Uint8Array[]): Asked {
    // The reply is awaited for as long as a lease in it would run.
    const how = { timeoutMs: PROXY_LEASE_MS, isRead: task.space !== undefined };
    const epoch = this.#epoch;
    const sent = this.#sendToPrimary(args, how);
    const message = await this.#parts.sweep.limit(sent, STORE_WAIT_MS_MAX);
    if (message !== null) return message;
    if (!this.#isSilent && this.#epoch <= epoch) void this.#pingUntilHeard(epoch);
    void sent.then((late) => {
      if (late !== null && late[0] !== MINUS) void this.run(releaseOf(task, decodeReplies(late)));
    });
    return null;
  }

  async #sendToPrimary(args: Uint8Array[], how: SendOptions): Asked {
    const message = await this.#send(args, how);
    if (message !== null) this.#silentEpoch = null;
    return message;
  }

  #send(args: Uint8Array[], how: SendOptions): Asked {
    return awaitInRuntime(this.#parts.engine.services.shardGroups!.send(this.#number, args, how));
  }

  /** Treats the group as down until its primary answers, is replaced, or is known to have failed. */
  async #pingUntilHeard(epoch: number): Promise<void> {
    // At QUORUM, a primary that waits for its log can still serve lookups.
    const isAtQuorum = this.#parts.engine.services.config.consistency === "quorum";
    const how = { timeoutMs: PING_MS, isRead: true, ...isAtQuorum && { level: CONSISTENCY_ONE } };
    this.#silentEpoch = epoch;
    while (this.#isSilent && this.#members.some(isLeading) && !this.#parts.local.isClosed) {
      await this.#sendToPrimary([encoder.encode("PING")], how);
    }
    if (this.#silentEpoch === epoch) this.#silentEpoch = null;
  }
}

/** Whether a replica may answer the task at the server's consistency level. */
export function suitsReplica({ allowsReplica }: EntryTask, { consistency }: Config): boolean {
  return allowsReplica === true && (consistency === "one" || consistency === "quorum");
}

function errorOf(message: Uint8Array): string {
  return replyForError(new ReplyCursor(message, 1).text());
}

/** Copies a value into the read's memory, or returns its length if it does not fit. */
function keep(reply: EntryReply, space: NonNullable<EntryTask["space"]>): EntryReply {
  if (!(reply instanceof Uint8Array)) return reply;
  space.leftBytes -= reply.length;
  if (space.leftBytes < 0) return reply.length;
  const copy = space.memory.allocate(reply.length);
  copy.set(reply);
  return copy;
}
