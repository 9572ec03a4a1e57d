// The body of a response whose headers are sent before it is known where the body comes from.
import { type AnswerSource, type Piece, type ProxyAnswer, sourceOf } from "./answer_source.ts";

const SPACE = 32;
const CUT: AnswerSource = { next: (take) => take("cut"), close() {} };

export class DeferredSource implements AnswerSource {
  readonly #onClose: () => void;
  #source: AnswerSource | null = null;
  #take: ((piece: Piece) => void) | null = null;
  #isClosed = false;

  /** It is too late for an error status, so anything but an answer with status 200 cuts the body. */
  constructor(pending: Promise<ProxyAnswer | null>, onClose: () => void) {
    this.#onClose = onClose;
    void pending.then(bodyOf, () => CUT).then((source) => {
      this.#source = source;
      if (this.#isClosed) source.close();
      else if (this.#take !== null) source.next(this.#take);
    });
  }

  /** Shows progress to a waiting client with a space, which JSON allows before a value. */
  pad(): void {
    if (this.#source !== null) return;
    const take = this.#take;
    this.#take = null;
    take?.(Uint8Array.of(SPACE));
  }

  next(take: (piece: Piece) => void): void {
    if (this.#source === null) this.#take = take;
    else this.#source.next(take);
  }

  close(): void {
    this.#isClosed = true;
    this.#take = null;
    this.#source?.close();
    this.#onClose();
  }
}

function bodyOf(answer: ProxyAnswer | null): AnswerSource {
  if (answer === null) return CUT;
  const body = "next" in answer.body ? answer.body : sourceOf(answer.body);
  if (answer.status === 200) return body;
  body.close();
  return CUT;
}
