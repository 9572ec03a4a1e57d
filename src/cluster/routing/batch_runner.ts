// Runs the commands that another node has forwarded together.
//
// They run in order, and wait for their commits together. The batch ends at the first command that
// this node refuses, so the commands without a reply have never run, and the sender can repeat them.
import { ConsistencyChoice } from "../../commands/cluster/consistency_choice.ts";
import type { Wait } from "../../commands/context/wait.ts";
import { COMMANDS } from "../../commands/table.ts";
import { ProcessState } from "../../config/settings.ts";
import type { Engine } from "../../engine/engine.ts";
import { BATCH_TURN_MS, FORWARD_ANSWER_MS, HTTP_WRITERS_KEPT_MAX } from "../../limits.ts";
import { ReplyBuffer } from "../../protocol/reply_buffer.ts";
import { RespWriter } from "../../protocol/resp_writer.ts";
import { inProcessChunks } from "../../server/chunk_pool.ts";
import { type AnswerGate, CommandRunner } from "../../server/command_runner.ts";
import { HttpSession } from "../../server/http/http_session.ts";
import { type LeaseHolders, READ_NO_WAIT } from "../../session.ts";
import type { BatchedCommand, CommandBatch } from "../command_batch.ts";
import type { NodeCommand } from "../node_command.ts";
import { splitUserPrefix } from "./forwarded_user.ts";
import { errorReply, INTERRUPTED, isRefusal, NOT_SERVED } from "./forwarding_errors.ts";

/** No command starts after this long, so that even a slow one ends within the sender's timeout. */
const BATCH_MS_MAX = 1000;
const TOO_LARGE = errorReply("ERR the reply is longer than --client-output-bytes-max");

export interface BatchResult {
  /** The replies of the commands that have run. */
  readonly replies: Uint8Array[];
  /** The error for the next command, if that was refused. */
  readonly refusal: Uint8Array | null;
}

/**
 * The session of a batch. The forwarding node has checked the permissions, or for a script has sent
 * them along.
 */
class NodeSession extends HttpSession {
  override readonly speaksJson = false;
  readonly isNode = true;
  readonly needsPrimary = true;
  override permissionsVersion = Infinity;
  holders?: LeaseHolders;
  #controller: AbortController | null = null;
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** Cancels a waiting command before it could outlast the other node's wait for its reply. */
  override abortSignal({ kind }: Wait): AbortSignal | null {
    if (kind.atInputEnd === "unwatched") return null;
    this.#controller ??= new AbortController();
    this.#timer ??= setTimeout(() => this.cancelWait(), FORWARD_ANSWER_MS);
    return this.#controller.signal;
  }

  cancelWait(): void {
    clearTimeout(this.#timer);
    this.#controller?.abort();
  }
}

export class BatchRunner {
  readonly #engine: Engine;
  readonly #runner: CommandRunner;
  readonly #writers: RespWriter[] = [];
  readonly #sessions = new Set<NodeSession>();

  constructor(engine: Engine, gate: AnswerGate | null, fail: (error: unknown) => void) {
    const replyBytesMax = (): number => engine.services.settings.clientOutputBytesMax;
    this.#engine = engine;
    this.#runner = new CommandRunner({ engine, replyBytesMax, gate, fail });
  }

  async run(
    { level, database, holders }: NodeCommand,
    batch: CommandBatch,
  ): Promise<BatchResult> {
    const { services, clock } = this.#engine;
    const session = new NodeSession(services.settings, READ_NO_WAIT, true, "", "", clock.nowMs());
    session.select(database).consistency = new ConsistencyChoice(level);
    if (holders !== undefined) session.holders = holders;
    this.#sessions.add(session);
    try {
      return await this.#runAll(session, batch);
    } finally {
      session.cancelWait();
      this.#sessions.delete(session);
      this.#runner.forget(session);
    }
  }

  /** Ends the waits of paused and blocked commands. */
  cancelWaits(): void {
    for (const session of this.#sessions) session.cancelWait();
  }

  async #runAll(
    session: NodeSession,
    { commands, replyBytesMax }: CommandBatch,
  ): Promise<BatchResult> {
    const { services } = this.#engine;
    const replies: Uint8Array[] = [];
    const commits: (Promise<boolean> | true)[] = [];
    const startedAtMs = performance.now();
    let yieldedAtMs = startedAtMs;
    let replyBytes = 0;
    let refusal: Uint8Array | null = null;
    for (const [i, command] of commands.entries()) {
      // A primary that is handing over could not commit the command.
      if (services.settings.state > ProcessState.READY || services.settings.isHeld) {
        refusal = NOT_SERVED;
        break;
      }
      const { commandCount } = session;
      const writer = this.#writers.pop() ?? new RespWriter(new ReplyBuffer(inProcessChunks));
      const commit = this.#start(session, command, writer)?.then(() => true, () => false) ?? true;
      const isDone = !this.#runner.isParked || await commit;
      const reply = takeReply(session, writer, isDone);
      // Batches that wait for their commits must not each hold a buffer.
      if (this.#writers.length < HTTP_WRITERS_KEPT_MAX) this.#writers.push(writer);
      // A command that was cancelled while it waited for admission is not counted.
      if (isDone ? hasRefused(session, reply) : session.commandCount === commandCount) {
        refusal = isDone ? reply : NOT_SERVED;
        break;
      }
      replies.push(reply);
      commits.push(commit);
      replyBytes += reply.length;
      const isLast = i === commands.length - 1 || !isDone || session.isClosing;
      const nowMs = performance.now();
      if (isLast || replyBytes >= replyBytesMax || nowMs - startedAtMs >= BATCH_MS_MAX) break;
      if (nowMs - yieldedAtMs < BATCH_TURN_MS) continue;
      await services.yieldToClients();
      yieldedAtMs = performance.now();
    }
    if (commits.every((commit) => commit === true)) return { replies, refusal };
    const isCommitted = await Promise.all(commits);
    return { replies: replies.map((reply, i) => isCommitted[i] ? reply : INTERRUPTED), refusal };
  }

  #start(session: NodeSession, request: BatchedCommand, writer: RespWriter): Promise<void> | null {
    const { permissions, command } = splitUserPrefix(this.#engine.services.users, request.args);
    session.isGlide = request.isGlide === true;
    session.protocolVersion = request.isResp2 === true ? 2 : 3;
    session.permissions = permissions;
    session.user = permissions?.userName ?? "default";
    session.hasWritten = false;
    return this.#runner.start(session, [command], writer);
  }
}

function takeReply(session: NodeSession, { out }: RespWriter, isDone: boolean): Uint8Array {
  if (isDone && !session.isKilled) return out.takeBytes();
  out.discard();
  return isDone ? TOO_LARGE : INTERRUPTED;
}

/** A script can return any error, so one that has written never counts as refused. */
function hasRefused({ lastCommand, hasWritten }: NodeSession, reply: Uint8Array): boolean {
  const isScript = COMMANDS.find(lastCommand)?.needsLua === true;
  return isRefusal(reply, isScript) && !(isScript && hasWritten);
}
