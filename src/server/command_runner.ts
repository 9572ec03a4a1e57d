// The in-process client. HTTP, WebSocket, forwarded commands and the import run their commands
// through it.
//
// It passes lists of arguments to the engine, continues after each wait, and cancels a wait whose
// client has left. A session runs one list at a time. An exception from the engine is a broken
// invariant, and ends the process.
import { freeIfLarge } from "../bytes/mapped_bytes.ts";
import { COALESCED, KEYS, Wait, WORK } from "../commands/context/wait.ts";
import { REJECTED, type SingleReader, UNSURE } from "../engine/single_read.ts";
import type { Engine } from "../engine/engine.ts";
import { CLOSE, WAIT } from "../engine/run_result.ts";
import { WORD_PADDING_BYTES } from "../limits.ts";
import {
  BATCH_ARGUMENTS_SOFT_MAX,
  BATCH_COMMANDS_MAX,
  RequestBatch,
  STYLE_RESP,
} from "../protocol/request_batch.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import type { Session } from "../session.ts";
import { StagedBlock } from "../store/store.ts";
import { awaitInRuntime, noteRuntimeWork } from "../runtime/runtime_work.ts";
import { WakeQueue } from "./wake_queue.ts";

/** Commands of one request that run before the worker yields: a few ms. */
const HTTP_COMMANDS_PER_TURN = 8192;
/** The reused buffer for a request's arguments. Longer requests allocate their own. */
const HTTP_SCRATCH_BYTES_KEPT = 65_536;

/**
 * A command argument. A string is encoded as UTF-8. A block holds a value that was received
 * directly into the store.
 */
export type Argument = string | Uint8Array | StagedBlock;
/** A command's name and its arguments. */
export type Command = readonly Argument[];

/**
 * Builds one command from a request body, in an empty batch. Returns false if the body must be
 * parsed instead.
 */
export type PlainPutter = (batch: RequestBatch, text: string) => boolean;

export interface RunnerSession extends Session {
  /**
   * Returns a signal that aborts when the client leaves. Called only if a command waits, because
   * signals are costly.
   */
  abortSignal(wait: Wait): AbortSignal | null;
}

/** The part of `ReplyGate` that holds replies back until the WAL has their changes. */
export interface AnswerGate {
  begin(): void;
  /**
   * Returns the WAL position that the replies since `begin()` wait for: null if none, NaN if they
   * are lost.
   */
  judge(session: Session, hasWaited?: boolean): number | null;
  /**
   * For a position from `judge()`: resolves to true once it is reached, or false if the WAL fails.
   */
  until(cursor: number): Promise<boolean>;
}

/** A writer whose replies can be discarded. */
interface RunnerWriter extends ReplyWriter {
  discard(): void;
}

/**
 * Thrown if the WAL failed while commands ran, or their client left during a wait. Their replies
 * must not be sent.
 */
export class OutcomeUnknown extends Error {
  constructor(
    message = "the WAL failed during the request: its changes may or may not be durable",
  ) {
    super(message);
  }
}

interface RunnerOptions {
  readonly engine: Engine;
  /** The size limit for the replies to one request. */
  replyBytesMax(): number;
  /** Holds replies back until the WAL is synced, or null without a WAL. */
  readonly gate: AnswerGate | null;
  /** Reports a broken invariant. */
  fail(error: unknown): void;
}

/**
 * Strings up to this length are first tried as ASCII, because a short loop is faster than creating
 * a view and calling the encoder.
 */
const ASCII_LOOP_MAX = 64;
const encoder = new TextEncoder();

export class CommandRunner {
  /** After `start()`: whether a command is waiting, so that more replies will follow. */
  isParked = false;
  readonly #options: RunnerOptions;
  readonly #woken = new WakeQueue();
  readonly #batch = new RequestBatch();
  readonly #scratch = new Uint8Array(HTTP_SCRATCH_BYTES_KEPT);
  readonly #scratchView = new DataView(this.#scratch.buffer);

  constructor(options: RunnerOptions) {
    this.#options = options;
  }

  /**
   * Runs the commands in order. Returns null if they are done, and otherwise a promise. The writer
   * then holds one reply per command, except for commands that are silenced or follow the session's
   * end. Rejects with `OutcomeUnknown` and an empty writer.
   */
  run(
    session: RunnerSession,
    commands: readonly Command[],
    writer: RunnerWriter,
  ): Promise<void> | null {
    return discardOnFailure(this.start(session, commands, writer), writer);
  }

  /**
   * Runs the commands as `run()` does, but a rejection leaves the replies in the writer. Unless
   * `isParked` is set, the caller may take the replies at once.
   */
  start(
    session: RunnerSession,
    commands: readonly Command[],
    writer: ReplyWriter,
  ): Promise<void> | null {
    this.isParked = false;
    session.readDeadlineMs = 0;
    try {
      return this.#run(session, commands, 0, writer);
    } catch (error) {
      this.#options.fail(error);
      throw error;
    }
  }

  /**
   * Runs the one command that `put` builds from a request body, with the same results as `run()`.
   * Returns undefined, having run nothing, if `put` builds no command. `commandOf` must return the
   * same command, for a retry after a wait.
   */
  runPlain(
    session: RunnerSession,
    text: string,
    writer: RunnerWriter,
    put: PlainPutter,
    commandOf: (text: string) => Command,
  ): Promise<void> | null | undefined {
    const { engine, gate, fail } = this.#options, batch = this.#batch;
    batch.reset(this.#scratch, this.#scratchView);
    if (!put(batch, text)) return undefined;
    gate?.begin();
    try {
      const { outcome, next, wait, writeReply } = engine.run(session, batch, 0, writer, writer);
      this.#limitReplies(session, writer);
      const waiting = outcome === WAIT
        ? this.#continueAfter(wait, writeReply, session, [commandOf(text)], next, writer)
        : this.#untilSendable(session);
      return discardOnFailure(waiting, writer);
    } catch (error) {
      fail(error);
      throw error;
    }
  }

  /**
   * The fast path of GET for the key at the end of a URL. Returns FOUND with the value in `single`,
   * MISSING, REJECTED or UNSURE.
   */
  look(session: Session, url: string, from: number): number {
    const { engine, gate } = this.#options;
    if (gate === null) return engine.single.look(session, url, from);
    // The full path rejects the command if this node cannot serve the chosen consistency level.
    if (session.consistency !== null || engine.services.cluster?.slots.isShared) return UNSURE;
    gate.begin();
    if (gate.judge(session) !== null) return UNSURE;
    const found = engine.single.look(session, url, from);
    // If the value may come from a write that is not yet synced, return UNSURE. The caller then
    // runs an ordinary GET, which waits for the sync.
    return found === REJECTED || gate.judge(session) === null ? found : UNSURE;
  }

  /** Holds the result of `look()`. */
  get single(): SingleReader {
    return this.#options.engine.single;
  }

  /** Cleans up after a session has ended, including its transaction and MONITOR. */
  forget(session: Session): void {
    this.#options.engine.forget(session);
    this.#options.engine.services.monitor.end(session);
  }

  /**
   * Allocates store memory for a large value that follows the arguments `before`. Returns null if
   * the command does not support that or memory is short. The caller fills the block, runs the
   * command with it, and discards it.
   */
  stage(
    session: Session,
    before: readonly (string | Uint8Array)[],
    lengthBytes: number,
  ): StagedBlock | null {
    this.#fill([before], 0);
    const batch = this.#batch;
    batch.argCount = 0;
    batch.openBulkArgument = before.length;
    batch.openBulkBytes = lengthBytes;
    return this.#options.engine.stageOpenBulk(session, batch);
  }

  #run(
    session: RunnerSession,
    commands: readonly Command[],
    from: number,
    writer: ReplyWriter,
    hasWaited = false,
  ): Promise<void> | null {
    const { engine, gate } = this.#options, batch = this.#batch;
    const begun = from;
    gate?.begin();
    while (from < commands.length && !session.isClosing) {
      if (from - begun >= HTTP_COMMANDS_PER_TURN) {
        const turn = Wait.forReply(WORK, engine.services.yieldToClients());
        return this.#continueAfter(turn, () => {}, session, commands, from, writer);
      }
      this.#fill(commands, from);
      // If more commands follow this batch, do not let a coalesced read wait. One of those commands
      // may be the write that it would wait for.
      if (from + batch.commandCount < commands.length) session.readDeadlineMs = -1;
      const { outcome, next, wait, writeReply } = engine.run(session, batch, 0, writer, writer);
      from += next;
      batch.stagedValue = null;
      if (batch.bytes !== this.#scratch) {
        freeIfLarge(batch.bytes);
        batch.reset(this.#scratch, this.#scratchView);
      }
      batch.shrink();
      this.#limitReplies(session, writer);
      if (outcome === CLOSE) break;
      if (outcome === WAIT) {
        return this.#continueAfter(wait, writeReply, session, commands, from, writer);
      }
    }
    return this.#untilSendable(session, hasWaited);
  }

  #limitReplies(session: Session, { out }: ReplyWriter): void {
    if (out.segmentBytes > this.#options.replyBytesMax()) session.kill();
  }

  /**
   * Posts the commands' messages, and resolves when the changes that the replies depend on are on
   * disk. Returns null if they already are.
   */
  #untilSendable(session: Session, hasWaited = false): Promise<void> | null {
    this.#options.engine.services.messages.outgoing.post();
    const { gate } = this.#options, cursor = gate === null ? null : gate.judge(session, hasWaited);
    if (cursor === null) return null;
    if (Number.isNaN(cursor)) return Promise.reject(new OutcomeUnknown());
    return gate!.until(cursor).then((isDurable) => {
      if (!isDurable) throw new OutcomeUnknown();
    });
  }

  async #continueAfter(
    wait: Wait,
    writeReply: () => void,
    session: RunnerSession,
    commands: readonly Command[],
    from: number,
    writer: ReplyWriter,
  ): Promise<void> {
    const signal = session.abortSignal(wait);
    const leave = () => {
      session.isClosing = true;
      this.forget(session);
    };
    this.isParked = true;
    if (signal?.aborted) leave();
    signal?.addEventListener("abort", leave);
    if (wait.kind.needsRuntime) void awaitInRuntime(wait.done);
    try {
      // Wait for the WAL to sync the earlier commands' changes first.
      const before = this.#untilSendable(session);
      if (before !== null) await before;
      await wait.done;
      const turn = wait.kind === KEYS || wait.kind === COALESCED ? this.#woken.enter() : null;
      if (turn !== null) await turn;
    } catch (error) {
      wait.cancel();
      this.#options.engine.replyMemory.forget(session);
      throw error;
    } finally {
      signal?.removeEventListener("abort", leave);
    }
    if (signal?.aborted) throw new OutcomeUnknown("the client has disconnected");
    let rest: Promise<void> | null;
    try {
      noteRuntimeWork();
      writeReply();
      this.#limitReplies(session, writer);
      rest = this.#run(session, commands, from, writer, true);
    } catch (error) {
      this.#options.fail(error);
      throw error;
    }
    if (rest !== null) await rest;
  }

  /** Fills the batch with as many commands as fit. */
  #fill(commands: readonly Command[], from: number): void {
    const batch = this.#batch;
    let bytesMax = WORD_PADDING_BYTES, args = 0, to = from;
    for (; to < commands.length && to - from < BATCH_COMMANDS_MAX; to++) {
      if (args >= BATCH_ARGUMENTS_SOFT_MAX) break;
      const command = commands[to];
      args += command.length;
      for (const arg of command) {
        // UTF-8 takes at most three bytes for each UTF-16 unit.
        if (typeof arg === "string") bytesMax += arg.length * 3;
        else if (arg instanceof Uint8Array) bytesMax += arg.length;
      }
    }
    if (bytesMax <= this.#scratch.length) batch.reset(this.#scratch, this.#scratchView);
    else {
      const bytes = new Uint8Array(bytesMax);
      batch.reset(bytes, new DataView(bytes.buffer));
    }
    batch.reserveArguments(args);
    const { bytes, argStart, argEnd, commandArg, commandStyle } = batch;
    let at = 0, arg = 0;
    commandArg[0] = 0;
    for (let i = from; i < to; i++) {
      for (const each of commands[i]) {
        argStart[arg] = at;
        if (typeof each === "string") at = putText(bytes, at, each);
        else if (each instanceof Uint8Array) {
          bytes.set(each, at);
          at += each.length;
        } else {
          batch.stagedArg = arg;
          batch.stagedValue = each;
        }
        argEnd[arg++] = at;
      }
      commandStyle[i - from] = STYLE_RESP;
      commandArg[i - from + 1] = arg;
    }
    batch.argCount = arg;
    batch.commandCount = to - from;
  }
}

/** Empties the writer if `waiting` rejects. */
function discardOnFailure(
  waiting: Promise<void> | null,
  writer: RunnerWriter,
): Promise<void> | null {
  return waiting === null ? null : waiting.then(undefined, (error) => {
    writer.discard();
    throw error;
  });
}

/** Writes `text` as UTF-8 at `start`. Returns the end offset. */
function putText(bytes: Uint8Array, start: number, text: string): number {
  const length = text.length;
  if (length <= ASCII_LOOP_MAX) {
    let i = 0;
    for (; i < length; i++) {
      const code = text.charCodeAt(i);
      if (code > 127) break;
      bytes[start + i] = code;
    }
    if (i === length) return start + length;
  }
  return start + encoder.encodeInto(text, bytes.subarray(start)).written;
}
