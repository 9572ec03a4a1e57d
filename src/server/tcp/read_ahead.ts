// Goes on reading from a socket while its client's replies wait, and gives what came to whom it is meant for later.
//
// A client that sends all it has before it reads would otherwise wait for ever: it reads no reply until its last request
// was taken.
import { READ_AHEAD_PIECE_BYTES } from "../../limits.ts";

interface ByteSource {
  /** How many bytes came; 0 at the end. */
  read(into: Uint8Array): Promise<number>;
}

interface Piece {
  readonly bytes: Uint8Array;
  /** What has come lies from `start` to `end`. */
  start: number;
  end: number;
}

export class ReadAhead {
  /** Bytes of memory that it takes. */
  bytes = 0;
  /** Called when bytes have arrived, or the source has ended or failed. */
  readonly #onChange: () => void;
  readonly #source: ByteSource;
  /** Whether more may be read now. */
  readonly #mayGoOn: () => boolean;
  readonly #pieces: Piece[] = [];
  #isReading = false;
  #isGathering = false;
  /** How the source ended: 0, or the error. */
  #ended: { readonly error: unknown } | null = null;
  /** Wakes the reader that waits for what comes next. */
  #onCame: (() => void) | null = null;

  constructor(source: ByteSource, mayGoOn: () => boolean, onChange: () => void = () => {}) {
    this.#onChange = onChange;
    this.#source = source;
    this.#mayGoOn = mayGoOn;
  }

  /** Whether there is nothing here that the next read has to have first. */
  get isIdle(): boolean {
    return !this.#isReading && this.#pieces.length === 0 && this.#ended === null;
  }

  get hasEnded(): boolean {
    return this.#ended !== null;
  }

  get hasFailed(): boolean {
    return this.#ended !== null && this.#ended.error !== null;
  }

  /** Bytes that have come and were not read from here. */
  get filled(): number {
    let filled = 0;
    for (const { start, end } of this.#pieces) filled += end - start;
    return filled;
  }

  /** Reads on until `stop()`, the source's end or its bound; at first into a piece of that size. */
  start(firstBytes = READ_AHEAD_PIECE_BYTES): void {
    this.#isGathering = true;
    this.#goOn(firstBytes);
  }

  /** Continues reading if only the bound had stopped it. */
  resume(): void {
    this.#goOn();
  }

  /** What is being read still comes here. */
  stop(): void {
    this.#isGathering = false;
  }

  /** As the source's own `read()`, but for what came before. */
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
      await new Promise<void>((resolve) => this.#onCame = resolve);
    }
    const piece = this.#pieces[0], count = Math.min(into.length, piece.end - piece.start);
    into.set(piece.bytes.subarray(piece.start, piece.start + count));
    piece.start += count;
    // The last one is being read into, or may be.
    if (piece.start === piece.end && (this.#pieces.length > 1 || !this.#isReading)) {
      this.bytes -= piece.bytes.length;
      this.#pieces.shift();
    }
    return count;
  }

  #goOn(pieceBytes = READ_AHEAD_PIECE_BYTES): void {
    if (this.#isReading || !this.#isGathering || this.#ended !== null || !this.#mayGoOn()) return;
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
      this.#came(count === 0 ? { error: null } : null);
    }, (error) => this.#came({ error }));
  }

  #came(ended: { readonly error: unknown } | null): void {
    this.#isReading = false;
    this.#ended = ended;
    const onCame = this.#onCame;
    this.#onCame = null;
    onCame?.();
    this.#onChange();
    this.#goOn();
  }

  #drop(): void {
    this.#pieces.length = 0;
    this.bytes = 0;
  }
}
