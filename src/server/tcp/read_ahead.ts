// Reads and buffers a client's input while its commands are waiting.
//
// Without it, a client that sends all requests before it reads any reply would deadlock.

/** The size of the buffers for input that is read while a client's commands wait. */
export const READ_AHEAD_PIECE_BYTES = 65_536;

interface ByteSource {
  /** Resolves to the number of bytes read, or 0 at the end of input. */
  read(into: Uint8Array): Promise<number>;
}

interface Piece {
  readonly bytes: Uint8Array;
  /** The unread bytes are `start` to `end`. */
  start: number;
  end: number;
}

export class ReadAhead {
  /** The memory of the buffers. */
  bytes = 0;
  /** Called when bytes have arrived, or the source has ended or failed. */
  readonly #onChange: () => void;
  readonly #source: ByteSource;
  /** Whether more may be read now. */
  readonly #mayRead: () => boolean;
  readonly #pieces: Piece[] = [];
  #isReading = false;
  #isStarted = false;
  /** Set once the source has ended. `error` is null for a normal end of input. */
  #ended: { readonly error: unknown } | null = null;
  /** Wakes a pending `read()`. */
  #onData: (() => void) | null = null;

  constructor(source: ByteSource, mayRead: () => boolean, onChange: () => void = () => {}) {
    this.#onChange = onChange;
    this.#source = source;
    this.#mayRead = mayRead;
  }

  /** Whether the next read may go directly to the source. */
  get isIdle(): boolean {
    return !this.#isReading && this.#pieces.length === 0 && this.#ended === null;
  }

  get hasEnded(): boolean {
    return this.#ended !== null;
  }

  get hasFailed(): boolean {
    return this.#ended !== null && this.#ended.error !== null;
  }

  /** The buffered bytes that have not been read yet. */
  get filled(): number {
    let filled = 0;
    for (const { start, end } of this.#pieces) filled += end - start;
    return filled;
  }

  /** Reads until `stop()`, the end of input or the limit. The first buffer has `firstBytes`. */
  start(firstBytes = READ_AHEAD_PIECE_BYTES): void {
    this.#isStarted = true;
    this.#readMore(firstBytes);
  }

  /** Continues reading if only the size limit had stopped it. */
  resume(): void {
    this.#readMore();
  }

  /** Stops reading ahead. A read that is already in flight still completes into this buffer. */
  stop(): void {
    this.#isStarted = false;
  }

  /** Reads buffered bytes first, then from the source. */
  async read(into: Uint8Array): Promise<number> {
    while (this.#pieces.length === 0 || this.#pieces[0].start === this.#pieces[0].end) {
      if (this.#ended !== null) {
        if (this.#ended.error === null) return 0;
        throw this.#ended.error;
      }
      if (!this.#isReading) {
        this.#drop();
        return await this.#source.read(into);
      }
      await new Promise<void>((resolve) => this.#onData = resolve);
    }
    const piece = this.#pieces[0], count = Math.min(into.length, piece.end - piece.start);
    into.set(piece.bytes.subarray(piece.start, piece.start + count));
    piece.start += count;
    // Keep the last piece while a read into it is in flight.
    if (piece.start === piece.end && (this.#pieces.length > 1 || !this.#isReading)) {
      this.bytes -= piece.bytes.length;
      this.#pieces.shift();
    }
    return count;
  }

  #readMore(pieceBytes = READ_AHEAD_PIECE_BYTES): void {
    if (this.#isReading || !this.#isStarted || this.#ended !== null || !this.#mayRead()) return;
    let piece = this.#pieces.at(-1);
    if (piece === undefined || piece.end === piece.bytes.length) {
      piece = { bytes: new Uint8Array(pieceBytes), start: 0, end: 0 };
      this.#pieces.push(piece);
      this.bytes += piece.bytes.length;
    }
    this.#isReading = true;
    const target = piece;
    this.#source.read(target.bytes.subarray(target.end)).then((count) => {
      target.end += count;
      this.#finishRead(count === 0 ? { error: null } : null);
    }, (error) => this.#finishRead({ error }));
  }

  #finishRead(ended: { readonly error: unknown } | null): void {
    this.#isReading = false;
    this.#ended = ended;
    const onData = this.#onData;
    this.#onData = null;
    onData?.();
    this.#onChange();
    this.#readMore();
  }

  #drop(): void {
    this.#pieces.length = 0;
    this.bytes = 0;
  }
}
