// A limit on the reply bytes that a source holds for a transfer. Redis counts unsent replies
// towards maxmemory, so a full server evicts keys or rejects writes because of them.

/** What even a full server is asked to hold. With less, round trips would dominate. */
const BYTES_MIN = 262_144, MAXMEMORY_SHARE_MIN = 1 / 1000, FREE_MEMORY_SHARE = 1 / 4;

export class ReplyBudget {
  #bytes = 0;
  #lastAdmission: Promise<void> = Promise.resolve();
  #onRelease: () => void = () => {};

  constructor(readonly bytesMax: number = Infinity) {}

  /** Sets no limit if a copy of all data fits, or for mayfly, which counts replies separately. */
  static fromInfo(info: string): ReplyBudget {
    const [used, limit] = [/^used_memory:(\d+)/m, /^maxmemory:(\d+)/m]
      .map((field) => Number(field.exec(info)?.[1] ?? 0));
    if (limit === 0 || used < limit / 2 || /^mayfly_version:/m.test(info)) return new ReplyBudget();
    const spare = (limit - used) * FREE_MEMORY_SHARE;
    return new ReplyBudget(Math.ceil(Math.max(BYTES_MIN, limit * MAXMEMORY_SHARE_MIN, spare)));
  }

  /** Runs `request` once its replies fit, in order of arrival. An oversized request runs alone. */
  async run(replyBytes: number, request: () => Promise<void>): Promise<void> {
    await (this.#lastAdmission = this.#lastAdmission.then(async () => {
      while (this.#bytes > 0 && this.#bytes + replyBytes > this.bytesMax) {
        await new Promise<void>((resolve) => this.#onRelease = resolve);
      }
      this.#bytes += replyBytes;
    }));
    await request().finally(() => {
      this.#bytes -= replyBytes;
      this.#onRelease();
    });
  }
}
