// Runs an `EntryTask` on this node. It uses only commands, so admission, the WAL, eviction,
// compression, the disk cache and cache rules apply to the proxy's keys as to any others.
import type { BufferPool } from "../../bytes/buffer_pool.ts";
import { defaultLevel } from "../../commands/cluster/consistency_choice.ts";
import type { Engine } from "../../engine/engine.ts";
import { type RunResult, WAIT } from "../../engine/run_result.ts";
import { HTTP_WRITERS_KEPT_MAX } from "../../limits.ts";
import { ReplyBuffer } from "../../protocol/reply_buffer.ts";
import { awaitInRuntime, noteRuntimeWork } from "../../runtime/runtime_work.ts";
import {
  CONSISTENCY_QUORUM,
  type ProxyVerb,
  READ_PLAIN,
  type SessionConsistency,
} from "../../session.ts";
import { inProcessChunks } from "../chunk_pool.ts";
import type { AnswerGate } from "../command_runner.ts";
import { HttpSession } from "../http/http_session.ts";
import { EntryBatch } from "./entry_batch.ts";
import { type EntryReply, type EntryTask, needsLog, releaseOf } from "./entry_task.ts";
import { EntryWriter } from "./entry_writer.ts";

const SLICE_MS = 1;

export interface EntryHost {
  readonly engine: Engine;
  readonly gate: AnswerGate | null;
  readonly pool: BufferPool;
  /** Reports a broken invariant. */
  fail(error: unknown): void;
  /** Lets other clients run. */
  pause(): Promise<void>;
  /** Resolves as `waiting` does, or to null if that takes too long. */
  limit<Value>(waiting: Promise<Value>): Promise<Value | null>;
}

class EntrySession extends HttpSession {
  /** Infinity exempts the session from ACL rules. */
  override permissionsVersion = Infinity;
  /** Keeps the engine from forwarding the commands one by one. */
  readonly isNode = true;
  proxyVerb: ProxyVerb = "lookup";
  needsPrimary = false;
  readonly writer = new EntryWriter(new ReplyBuffer(inProcessChunks));
}

export class EntryRunner {
  /** Makes every later command fail. */
  isClosed = false;
  readonly #host: EntryHost;
  readonly #batch: EntryBatch;
  readonly #idleSessions: EntrySession[] = [];

  constructor(host: EntryHost) {
    this.#host = host;
    this.#batch = new EntryBatch(host.pool);
  }

  /** Returns a reply for each key, or for the first keys if `isEnough()` ends the task early. */
  async run(
    task: EntryTask,
    consistency: SessionConsistency | null = null,
    isEnough?: () => boolean,
  ): Promise<EntryReply[]> {
    const { engine, pause, limit } = this.#host, { keys } = task, replies: EntryReply[] = [];
    const gate = this.#gateFor(task, consistency);
    const session = this.#idleSessions.pop() ?? this.#createSession(), { writer } = session;
    session.proxyVerb = task.verb;
    session.needsPrimary = task.allowsReplica !== true;
    session.consistency = consistency;
    writer.space = task.space;
    let durable: Promise<boolean> | null = null;
    while (replies.length < keys.length && !this.isClosed && !session.isClosing && !isEnough?.()) {
      gate?.begin();
      const { outcome, wait, writeReply } = this.#runSlice(session, task, replies, isEnough);
      const cursor = gate?.judge(session) ?? null;
      if (cursor !== null) {
        // The next slice does not wait for the WAL.
        const reached = Number.isNaN(cursor) ? Promise.resolve(false) : gate!.until(cursor);
        durable = durable === null ? reached : both(durable, reached);
      }
      if (outcome === WAIT) {
        if (wait.kind.needsRuntime) void awaitInRuntime(wait.done);
        if (await limit(wait.done) === null) session.isClosing = true;
        else writeReply();
        noteRuntimeWork();
        writer.moveTo(replies);
      } else if (replies.length < keys.length) await pause();
    }
    writer.space = undefined;
    if (session.isClosing || replies.length < keys.length) engine.forget(session);
    else if (this.#idleSessions.length < HTTP_WRITERS_KEPT_MAX) this.#idleSessions.push(session);
    if (durable !== null && await limit(durable) !== true) {
      void this.run(releaseOf(task, replies));
      return keys.map(() => "failed");
    }
    while (replies.length < keys.length && !isEnough?.()) replies.push("failed");
    return replies;
  }

  /**
   * Returns null if the replies need not wait. The task keeps its level for admission, so a primary
   * that has lost its log for long still rejects it.
   */
  #gateFor(task: EntryTask, consistency: SessionConsistency | null): AnswerGate | null {
    const { gate, engine: { services: { cluster, config } } } = this.#host;
    if (cluster === null || needsLog(task)) return gate;
    return (consistency?.upcoming ?? defaultLevel(config)) === CONSISTENCY_QUORUM ? null : gate;
  }

  /** Runs commands until one waits or the time slice ends. */
  #runSlice(
    session: EntrySession,
    task: EntryTask,
    replies: EntryReply[],
    isEnough?: () => boolean,
  ): RunResult {
    const { engine, fail } = this.#host, { writer } = session, { length } = task.keys;
    const endsAtMs = length === 1 ? 0 : performance.now() + SLICE_MS;
    try {
      for (;;) {
        const batch = this.#batch.fill(task, replies.length);
        const result = engine.run(session, batch, 0, writer, writer);
        this.#batch.clear();
        writer.moveTo(replies);
        if (result.outcome === WAIT || replies.length === length) return result;
        if (isEnough?.() || performance.now() >= endsAtMs) return result;
      }
    } catch (error) {
      fail(error);
      throw error;
    }
  }

  #createSession(): EntrySession {
    const { services: { settings }, clock } = this.#host.engine;
    return new EntrySession(settings, READ_PLAIN, true, "proxy", "", clock.nowMs()).select(0);
  }
}

async function both(first: Promise<boolean>, second: Promise<boolean>): Promise<boolean> {
  return await first && await second;
}
