// The proxy's in-process client. It uses only commands, so the WAL, eviction, compression, the disk
// tier and cluster forwarding apply to its keys as to any others.
import { copyPiece, type PiecewiseBytes } from "../bytes/piecewise_bytes.ts";
import { copyOut } from "../bytes/shared_copy.ts";
import type { Engine } from "../engine/engine.ts";
import { HTTP_WRITERS_KEPT_MAX } from "../limits.ts";
import { ReplyBuffer } from "../protocol/reply_buffer.ts";
import {
  ArrayHeader,
  ErrorValue,
  type ReplyValue,
  SourceValue,
  ValueWriter,
} from "../protocol/value_writer.ts";
import { READ_PLAIN } from "../session.ts";
import { inProcessChunks } from "../server/chunk_pool.ts";
import {
  type AnswerGate,
  type Command,
  CommandRunner,
  OutcomeUnknown,
} from "../server/command_runner.ts";
import { HttpSession } from "../server/http/http_session.ts";
import type { Charge } from "./buffer_budget.ts";
import { STORE_WAIT_MS_MAX } from "./proxy_limits.ts";

type Scalar = string | number | bigint | Uint8Array<ArrayBuffer> | null;
/** Undefined stands for an error, or for a command that the store did not answer in time. */
export type Reply = Scalar | Scalar[] | undefined;

/**
 * A session runs forwarded commands one at a time, so in a cluster a list of commands is spread
 * over this many sessions.
 */
const CLUSTER_SESSIONS = 16;

class ProxySession extends HttpSession {
  /** Infinity exempts the session from ACL rules. */
  override permissionsVersion = Infinity;
  needsPrimary = false;
  #deadline: AbortController | null = null;
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** Returns a signal that aborts after STORE_WAIT_MS_MAX. Each wait restarts that time limit. */
  override abortSignal(): AbortSignal {
    const deadline = this.#deadline ??= new AbortController();
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => deadline.abort(), STORE_WAIT_MS_MAX);
    return deadline.signal;
  }

  /**
   * Waits for the commands, and returns false if the time limit passes first. They may then still
   * be running, because a wait for another node cannot be cancelled.
   */
  async finish(waiting: Promise<void>): Promise<boolean> {
    const late = new Promise<boolean>((resolve) => {
      this.abortSignal().addEventListener("abort", () => resolve(false));
    });
    try {
      return await Promise.race([waiting.then(() => true), late]);
    } catch (error) {
      if (error instanceof OutcomeUnknown) return false;
      throw error;
    } finally {
      clearTimeout(this.#timer);
    }
  }
}

/** A writer that copies each string once, into memory from `charge` if that is set. */
class ChargedWriter extends ValueWriter {
  charge: Charge | null = null;

  override bulk(bytes: Uint8Array, start: number, end: number): void {
    // A lock-free read that is torn may pass an invalid range, so clamp it. The reply is discarded
    // later.
    const to = this.#allocate(Math.max(0, Math.min(end, bytes.length) - start));
    copyOut(bytes, start, to.length, to, 0);
    this.values.push(to);
  }

  override bulkPieces(from: PiecewiseBytes, start: number, end: number): void {
    this.values.push(this.#copy(from, start, end));
  }

  /** Returns the replies. No command of the proxy has nested arrays. */
  takeReplies(): Reply[] {
    const values = this.take(), replies: Reply[] = [];
    for (let at = 0; at < values.length;) {
      const value = values[at++];
      if (value instanceof ArrayHeader) {
        replies.push(values.slice(at, at += value.elements).map((each) => this.#scalar(each)));
      } else replies.push(value instanceof ErrorValue ? undefined : this.#scalar(value));
    }
    return replies;
  }

  /**
   * Converts a reply value. A pinned value is copied and released only now, because releasing it
   * takes the lock that its command held.
   */
  #scalar(value: ReplyValue): Scalar {
    if (!(value instanceof SourceValue)) return value as Scalar;
    const bytes = this.#copy(value.source, 0, value.source.lengthBytes);
    value.source.release();
    return bytes;
  }

  #copy(from: PiecewiseBytes, start: number, end: number): Uint8Array<ArrayBuffer> {
    const to = this.#allocate(end - start);
    for (let at = 0; at < to.length;) at += copyPiece(from, start + at, to.length - at, to, at);
    return to;
  }

  #allocate(lengthBytes: number): Uint8Array<ArrayBuffer> {
    return this.charge?.allocate(lengthBytes) ?? new Uint8Array(lengthBytes);
  }
}

export class StoreClient {
  readonly #engine: Engine;
  readonly #runner: CommandRunner;
  readonly #writers: ChargedWriter[] = [];
  #isClosed = false;

  constructor(engine: Engine, gate: AnswerGate | null, fail: (error: unknown) => void) {
    this.#engine = engine;
    this.#runner = new CommandRunner({ engine, replyBytesMax: () => Infinity, gate, fail });
  }

  /** Runs a read, which a replica may answer. Its strings are valid until `charge` is released. */
  async read(command: Command, charge: Charge): Promise<Reply> {
    return (await this.#run([command], charge))[0];
  }

  /** Runs independent commands on the primaries of their keys. Returns one reply for each. */
  onPrimary(commands: readonly Command[]): Promise<Reply[]> {
    if (this.#engine.services.cluster === null) return this.#run(commands, null);
    const size = Math.ceil(commands.length / CLUSTER_SESSIONS), parts: Promise<Reply[]>[] = [];
    for (let at = 0; at < commands.length; at += size) {
      parts.push(this.#run(commands.slice(at, at + size), null));
    }
    return Promise.all(parts).then((replies) => replies.flat());
  }

  /** Makes every later command fail, because the worker is about to close its WAL. */
  close(): void {
    this.#isClosed = true;
  }

  /**
   * Runs commands in a new session. For a read, `charge` provides the memory of the replies. If it
   * is null, the commands run only on a primary.
   */
  async #run(commands: readonly Command[], charge: Charge | null): Promise<Reply[]> {
    if (this.#isClosed || commands.length === 0) return commands.map(() => undefined);
    const { services, clock } = this.#engine;
    const writer = this.#writers.pop() ?? new ChargedWriter(new ReplyBuffer(inProcessChunks));
    const session = new ProxySession(
      services.settings,
      READ_PLAIN,
      true,
      "proxy",
      "",
      clock.nowMs(),
    );
    session.needsPrimary = charge === null;
    writer.charge = charge;
    const waiting = this.#runner.run(session.select(0), commands, writer);
    const isDone = waiting === null || await session.finish(waiting);
    const replies = isDone ? writer.takeReplies() : [];
    writer.charge = null;
    // Do not reuse the writer after a timeout, because the command may still be running and writing
    // to it.
    if (!isDone) void waiting.then(() => writer.discard(), () => {});
    else if (this.#writers.length < HTTP_WRITERS_KEPT_MAX) this.#writers.push(writer);
    return commands.map((_, i) => replies[i]);
  }
}
