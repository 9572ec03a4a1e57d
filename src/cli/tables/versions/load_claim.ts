// A load's claim on its table, which it renews until it commits or gives up.
import type { RawReply } from "../../client/connection.ts";
import { onStopSignal } from "../../stop_signal.ts";
import type { TableClient } from "./table_client.ts";

const RENEWAL_MS = 2000;

export class LoadClaim implements AsyncDisposable {
  /** Returns the part of the load that is done, from 0 to 1. */
  progress: () => number = () => 0;
  readonly #ending: AbortController = new AbortController();
  readonly #signals: Disposable = onStopSignal(() =>
    this.#ending.abort(new Error("the load was interrupted"))
  );
  #timer: ReturnType<typeof setInterval> | undefined;
  #isHeld = false;

  constructor(readonly client: TableClient, readonly name: string, readonly id: string) {}

  /** It is aborted by Ctrl-C, and when the claim is lost. */
  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  /** Throws if another load holds the table. */
  async take(): Promise<void> {
    await this.step("BEGIN");
    this.#isHeld = true;
    this.#timer = setInterval(
      () =>
        this.step("RENEW", Math.floor(100 * this.progress())).catch((error) =>
          this.#ending.abort(error)
        ),
      RENEWAL_MS,
    );
  }

  step(name: string, ...args: readonly (string | number)[]): Promise<RawReply> {
    return this.client.ask(this.name, [
      "TABLE.LOAD",
      name,
      this.name,
      this.id,
      ...args.map(String),
    ]);
  }

  /** Returns the version's number. */
  async commit(args: readonly (string | number)[]): Promise<number> {
    this.signal.throwIfAborted();
    const number = await this.step("COMMIT", ...args) as number;
    this.#isHeld = false;
    return number;
  }

  /** If the server does not answer, the claim expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    if (this.#isHeld) await this.step("ABORT").catch(() => {});
    this.#signals[Symbol.dispose]();
  }
}
