// The parsed requests of one read, stored as offsets into the read buffer.
import { grown } from "../bytes/grown_array.ts";

/** A request's syntax, which determines the format of its reply: RESP, inline command or text. */
export const STYLE_RESP = 0;
export const STYLE_INLINE = 1;
export const STYLE_TEXT = 2;

/** The most requests parsed before the first one runs. The rest stay in the read buffer. */
export const BATCH_COMMANDS_MAX = 512;
/** A batch with this many arguments accepts no further request. One request may exceed it. */
export const BATCH_ARGUMENTS_SOFT_MAX = 4096;

/** An argument that was staged: received directly into the store instead of the read buffer. */
interface StagedArgument {
  readonly lengthBytes: number;
  /** Frees its memory, unless a key now owns it. */
  discard(): void;
}

/**
 * The requests of one read. Each worker reuses one batch. Argument `i` of command `c` is
 * `bytes[argStart[f + i] .. argEnd[f + i])` with `f = commandArg[c]`. The command has
 * `commandArg[c + 1] - f` arguments, the name included.
 */
export class RequestBatch {
  /** The read buffer. It must be readable for at least 8 bytes past every `argEnd`. */
  bytes: Uint8Array = new Uint8Array(0);
  view: DataView = new DataView(this.bytes.buffer);

  argStart = new Int32Array(BATCH_ARGUMENTS_SOFT_MAX * 2);
  argEnd = new Int32Array(BATCH_ARGUMENTS_SOFT_MAX * 2);
  /** The hashes of the key arguments, filled in by the engine. */
  argHash = new Int32Array(BATCH_ARGUMENTS_SOFT_MAX * 2);
  /** For key arguments, a hint at the key's index slot, or 0. Filled in by the engine. */
  argSlot = new Int32Array(BATCH_ARGUMENTS_SOFT_MAX * 2);
  argCount = 0;

  readonly commandArg = new Int32Array(BATCH_COMMANDS_MAX + 1);
  /** The offset after each command, where parsing resumes if the connection pauses there. */
  readonly commandEnd = new Int32Array(BATCH_COMMANDS_MAX);
  readonly commandStyle = new Uint8Array(BATCH_COMMANDS_MAX);
  commandCount = 0;

  /**
   * A protocol error that follows the parsed commands, without `-ERR Protocol error: `, or null.
   */
  error: string | null = null;
  /** The style of the malformed request, so that the client can read the error. */
  errorStyle = STYLE_RESP;
  /** Set to close the connection without a reply, because it looks like a cross-protocol attack. */
  closeSilently = false;
  /**
   * How many bytes, from the first unconsumed one, must be buffered before parsing can continue.
   */
  neededBytes = 0;

  /**
   * The argument index of a partly received bulk string that is long enough to be received directly
   * into the store, or −1. The index counts within the unfinished command.
   */
  openBulkArgument = -1;
  /** The offset of that bulk string in the read buffer. */
  openBulkStart = 0;
  /** The full length of that bulk string. */
  openBulkBytes = 0;

  /**
   * The offset in the read buffer at which the bytes of `stagedValue` are missing, or −1. The
   * connection sets both fields before parsing.
   */
  stagedAt = -1;
  stagedValue: StagedArgument | null = null;
  /**
   * The index of the argument that is stored in `stagedValue`, or −1. That argument has no bytes in
   * the read buffer.
   */
  stagedArg = -1;

  /**
   * The original bytes of lines that were modified in place. They are needed because a command that
   * has to wait is parsed again.
   */
  readonly #savedLines: { readonly at: number; readonly line: Uint8Array }[] = [];

  /** The error of each refused line, by the index of its only argument. */
  readonly refusals = new Map<number, string>();

  /** Empties the batch and points it at a read buffer. */
  reset(bytes: Uint8Array, view: DataView): void {
    this.bytes = bytes;
    this.view = view;
    this.argCount = 0;
    this.commandCount = 0;
    this.error = null;
    this.errorStyle = STYLE_RESP;
    this.closeSilently = false;
    this.neededBytes = 0;
    this.openBulkArgument = -1;
    this.stagedArg = -1;
    if (this.#savedLines.length > 0) this.#savedLines.length = 0;
    if (this.refusals.size > 0) this.refusals.clear();
  }

  /**
   * Appends the line at offset `at` as a command without a name, so that it gets `error` in its turn
   * and aborts an open transaction. Returns its argument count.
   */
  refuseLine(at: number, error: string): number {
    this.argStart[this.argCount] = at;
    this.argEnd[this.argCount] = at;
    this.refusals.set(this.argCount, error);
    return 1;
  }

  /** Saves `bytes[start..end)`, a line or part of one. Call this before modifying it in place. */
  saveLine(start: number, end: number): void {
    this.#savedLines.push({ at: start, line: this.bytes.slice(start, end) });
  }

  /** Restores the saved lines from offset `from` on. */
  restoreLines(from: number): void {
    // A line may have been modified twice, so its oldest copy comes last.
    for (let i = this.#savedLines.length - 1; i >= 0; i--) {
      const { at, line } = this.#savedLines[i];
      if (at >= from) this.bytes.set(line, at);
    }
  }

  /** Grows the argument arrays to at least `count` elements, keeping their contents. */
  reserveArguments(count: number): void {
    if (count <= this.argStart.length) return;
    const size = Math.max(count, this.argStart.length * 2);
    this.argStart = grown(this.argStart, size);
    this.argEnd = grown(this.argEnd, size);
    this.argHash = grown(this.argHash, size);
    this.argSlot = grown(this.argSlot, size);
  }

  /** Shrinks the argument arrays after a huge request. */
  shrink(): void {
    const size = BATCH_ARGUMENTS_SOFT_MAX * 2;
    if (this.argStart.length <= size * 4) return;
    this.argStart = new Int32Array(size);
    this.argEnd = new Int32Array(size);
    this.argHash = new Int32Array(size);
    this.argSlot = new Int32Array(size);
  }
}

/** The parser's limits and options. */
export interface ParseLimits {
  /** The longest bulk string. */
  readonly bulkBytesMax: number;
  /** The most arguments in one request, including the command name. */
  readonly argumentsMax: number;
  /** The longest line, without its LF. */
  readonly inlineBytesMax: number;
  /** An incomplete bulk string of at least this length is reported in `openBulkArgument`. */
  readonly outOfLineBytesMin: number;
  readonly inlineReply: 0 | 1 | 2;
  /**
   * Whether the client has authenticated. Until then it may send only small requests, and they are
   * parsed one at a time.
   */
  readonly authenticated: boolean;
}
