// Limits the pieces that a worker reads from upstreams before its other clients get a turn.
//
// The runtime serves every ready stream before it polls the native sockets again. With hundreds of
// fast streams, RESP clients would wait a tenth of a second for each reply.
import type { Turns } from "../server/loop_turns.ts";

const PIECES_PER_TURN = 8;

export class ReadPacer {
  readonly #turns: Pick<Turns, "wait">;
  /** Readers that wait for a turn, in order of arrival. */
  readonly #waiting: (() => void)[] = [];
  #piecesLeft = PIECES_PER_TURN;

  constructor(turns: Pick<Turns, "wait">) {
    this.#turns = turns;
  }

  /** Call after reading a piece. Returns a promise if the reader has to wait. */
  admit(): Promise<void> | null {
    if (this.#waiting.length === 0 && this.#piecesLeft > 0) {
      this.#piecesLeft--;
      return null;
    }
    return new Promise((resolve) => {
      if (this.#waiting.push(resolve) === 1) void this.#release();
    });
  }

  async #release(): Promise<void> {
    do {
      await this.#turns.wait();
      const admitted = this.#waiting.splice(0, PIECES_PER_TURN);
      this.#piecesLeft = PIECES_PER_TURN - admitted.length;
      for (const resolve of admitted) resolve();
    } while (this.#waiting.length > 0);
  }
}
