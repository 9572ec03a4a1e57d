// The main thread's dispatcher for requests from workers.
import type { BusAnswer, BusAnswerer, BusAsk, MainQuestion } from "./bus.ts";

export class ControlPlane {
  readonly #post: (workerIndex: number, message: BusAnswer) => void;
  readonly #answerers = new Map<MainQuestion, BusAnswerer>();

  constructor(post: (workerIndex: number, message: BusAnswer) => void) {
    this.#post = post;
  }

  /** Sets the handler for requests of `kind`. */
  answer(kind: MainQuestion, answerer: BusAnswerer): void {
    this.#answerers.set(kind, answerer);
  }

  /** Handles a worker's message. Returns false if it is not a request. */
  receive(workerIndex: number, message: { readonly type: string }): boolean {
    if (message.type !== "bus-ask") return false;
    void this.#answer(workerIndex, message as BusAsk);
    return true;
  }

  async #answer(workerIndex: number, { askId, kind, payload }: BusAsk): Promise<void> {
    let reply: BusAnswer;
    try {
      const answer = await this.#answerers.get(kind)!(payload);
      reply = { type: "bus-answer", askId, answer };
    } catch (error) {
      const text = error instanceof Error ? error.message : String(error);
      reply = { type: "bus-answer", askId, error: text };
    }
    this.#post(workerIndex, reply);
  }
}
