// WAIT for a client whose writes were forwarded: the lowest count among the groups that hold them.
//
// Each round asks the groups for one more replica than the last. So the count is up to date whenever
// the wait ends, and the client's timeout needs no reply from another node.
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import { SYNC, Wait } from "../../commands/context/wait.ts";
import { holdersOf } from "../../engine/rules/stale_keys.ts";
import { FORWARD_ANSWER_MS, FORWARD_RETRY_MS } from "../../limits.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { sleep } from "../../runtime/sleep.ts";
import { CONSISTENCY_ONE, type Session } from "../../session.ts";
import type { ForwardedWrites } from "./forwarded_writes.ts";
import { isError } from "./forwarding_errors.ts";
import type { PrimaryRequests } from "./primary_requests.ts";

/** The longest WAIT on another node, which must end before the request times out. */
const ROUND_MS_MAX = FORWARD_ANSWER_MS - 1000;
const IN_DOUBT =
  "ERR a write at consistency level ONE may be lost, because its primary has changed or its slot has moved";
const encoder = new TextEncoder();

export interface ForwardedWaitOptions {
  readonly primaries: PrimaryRequests;
  readonly session: Session;
  readonly writes: ForwardedWrites;
  readonly ownGroup: number;
  readonly wanted: number;
  /** May be Infinity. */
  readonly timeoutMs: number;
}

export class ForwardedWait {
  readonly wait = Wait.forReply(SYNC);
  readonly #options: ForwardedWaitOptions;
  readonly #endsAtMs: number;
  /** The highest count that each group has reported. */
  readonly #counts = new Map<number, number>();

  constructor(options: ForwardedWaitOptions) {
    this.#options = options;
    this.#endsAtMs = performance.now() + options.timeoutMs;
    this.wait.onTimeout = (reply) => this.#reply(reply);
    this.wait.limit(options.timeoutMs);
    // The engine must see the wait before it ends.
    queueMicrotask(() => this.#run());
  }

  async #run(): Promise<void> {
    const { wanted } = this.#options;
    for (let count = this.#count; count !== null && !this.wait.isOver;) {
      const target = Math.max(0, Math.min(wanted, count + 1));
      const behind = [...this.#groups].filter((group) => (this.#counts.get(group) ?? -1) < target);
      await Promise.all(behind.map((group) => this.#ask(group, target)));
      count = this.#count;
      if (count !== null && count >= wanted) break;
    }
    this.wait.end(this.wait.onTimeout);
  }

  async #ask(group: number, target: number): Promise<void> {
    const { primaries, session, writes } = this.#options;
    const leftMs = Math.ceil(Math.min(this.#endsAtMs - performance.now(), ROUND_MS_MAX));
    const args = ["WAIT", target, Math.max(1, leftMs)].map((word) => encoder.encode(`${word}`));
    const { replies: [reply], epoch } = await primaries.attempt(group, [{ args, isRead: true }], {
      level: CONSISTENCY_ONE,
      database: 0,
      holders: holdersOf(session),
      endsAtMs: Infinity,
      needsEpoch: true,
    });
    // The client may have written again since.
    if (this.wait.isOver) return;
    if (reply === undefined || isError(reply)) return await sleep(FORWARD_RETRY_MS);
    const count = new ReplyCursor(reply, 1).number();
    writes.confirm(group, epoch, count);
    this.#counts.set(group, Math.max(count, this.#counts.get(group) ?? 0));
  }

  get #groups(): Set<number> {
    const { session, writes, ownGroup } = this.#options;
    return session.hasWritten ? writes.groups.add(ownGroup) : writes.groups;
  }

  /** Null if a write may be lost, also if that has been reported and none has followed. */
  get #count(): number | null {
    const counts = [...this.#groups].map((group) => this.#counts.get(group) ?? 0);
    return counts.length === 0 || this.#options.writes.isInDoubt ? null : Math.min(...counts);
  }

  #reply(reply: ReplyWriter): void {
    const { session, writes } = this.#options;
    const count = this.#count;
    if (count !== null) return reply.integer(count);
    // The error covers all writes so far. The client starts afresh with its next one.
    writes.clear();
    session.hasWritten = false;
    reply.error(IN_DOUBT);
  }
}
