// Messages of any length from node to node, over a line that takes short ones and may lose some. One that is not whole is
// nobody's: what is published reaches each listener at most once, and who asks a question waits no longer than it wants to.
//
//   piece   int32 topic · number of the piece · how many follow | bytes

const HEAD_BYTES = 12;

/** Publish and subscribe, by names with dots in which `*` stands for one part. */
export interface PostLine {
  publish(subject: string, bytes: Uint8Array): void;
  listen(subject: string, take: (subject: string, bytes: Uint8Array) => void): void;
}

export interface PostOptions {
  readonly line: PostLine;
  /** What all names begin with. */
  readonly root: string;
  readonly node: string;
  /** To whom the messages go that this node wants, beside those to itself. */
  readonly addresses: readonly string[];
  readonly pieceBytesMax: number;
  take(topic: number, bytes: Uint8Array, from: string): void;
}

interface Begun {
  readonly pieces: Uint8Array[];
  lengthBytes: number;
}

export class NodePost {
  readonly #options: PostOptions;
  /** By the name under which they come, which has their sender. */
  readonly #begun = new Map<string, Begun>();

  constructor(options: PostOptions) {
    const { line, root, node, addresses } = options;
    this.#options = options;
    for (const address of [node, ...addresses]) {
      line.listen(`${root}.${address}.post.*`, (subject, bytes) => this.#take(subject, bytes));
    }
  }

  /** `to`: a node, or an address that several nodes have. */
  send(to: string, topic: number, bytes: Uint8Array): void {
    const { line, root, node, pieceBytesMax } = this.#options,
      subject = `${root}.${to}.post.${node}`;
    const step = pieceBytesMax - HEAD_BYTES, count = Math.max(1, Math.ceil(bytes.length / step));
    for (let i = 0; i < count; i++) {
      const part = bytes.subarray(i * step, (i + 1) * step);
      const piece = new Uint8Array(HEAD_BYTES + part.length), view = new DataView(piece.buffer);
      view.setInt32(0, topic, true);
      view.setInt32(4, i, true);
      view.setInt32(8, count - 1 - i, true);
      piece.set(part, HEAD_BYTES);
      line.publish(subject, piece);
    }
  }

  #take(subject: string, piece: Uint8Array): void {
    const view = new DataView(piece.buffer, piece.byteOffset, piece.length);
    const topic = view.getInt32(0, true), index = view.getInt32(4, true);
    const left = view.getInt32(8, true), bytes = piece.subarray(HEAD_BYTES);
    const from = subject.slice(subject.lastIndexOf(".") + 1);
    if (index === 0 && left === 0) return this.#options.take(topic, bytes.slice(), from);
    const begun = index === 0 ? { pieces: [], lengthBytes: 0 } : this.#begun.get(subject);
    if (begun?.pieces.length !== index) {
      this.#begun.delete(subject);
      return;
    }
    begun.pieces.push(bytes.slice());
    begun.lengthBytes += bytes.length;
    if (left > 0) {
      this.#begun.set(subject, begun);
      return;
    }
    this.#begun.delete(subject);
    const whole = new Uint8Array(begun.lengthBytes);
    let at = 0;
    for (const each of begun.pieces) {
      whole.set(each, at);
      at += each.length;
    }
    this.#options.take(topic, whole, from);
  }
}
