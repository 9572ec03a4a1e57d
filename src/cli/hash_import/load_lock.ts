// Keeps two loads with `--prune` of one template apart, because each would prune the other's rows.
import { latin1 } from "../../bytes/latin1.ts";
import type { RawReply } from "../client/connection.ts";
import type { KeyTemplate } from "../rows/key_template.ts";
import type { TableTarget } from "../rows/table_target.ts";

const KEY_PREFIX = "mayfly-import:";
/** A killed load blocks the next for this long. It outlasts the retries during a failover. */
const TTL_MS = 50_000;
const RENEWAL_MS = 2000;
const WITH_TTL: readonly string[] = ["PX", String(TTL_MS)];

export class LoadLock implements AsyncDisposable {
  readonly #target: TableTarget;
  readonly #key: string;
  readonly #token: string = crypto.randomUUID();
  #renewedAtMs: number = Date.now();

  private constructor(target: TableTarget, template: KeyTemplate) {
    this.#target = target;
    this.#key = KEY_PREFIX + template.shape;
  }

  /** Throws if another load holds the lock. */
  static async take(target: TableTarget, template: KeyTemplate): Promise<LoadLock> {
    const lock = new LoadLock(target, template);
    const holder = await target.retrying(() => lock.#ask("SET", "NX", "GET", ...WITH_TTL));
    // A repeated command finds its own token.
    if (holder === null || latin1(holder as Uint8Array) === lock.#token) return lock;
    throw new Error(
      `another import with --prune is loading the keys ${JSON.stringify(template.shape)}, so ` +
        "nothing was written: wait until it ends, or for a minute if it was killed",
    );
  }

  /** Call it before each write. It throws if the lock has been lost, as after a long stall. */
  async renew(): Promise<void> {
    const nowMs = Date.now();
    if (Math.abs(nowMs - this.#renewedAtMs) < RENEWAL_MS) return;
    const reply = await this.#target.retrying(() =>
      this.#ask("SET", "IFEQ", this.#token, ...WITH_TTL)
    );
    if (reply === null) {
      throw new Error(
        `the lock ${
          JSON.stringify(this.#key)
        } has expired or was removed, so another import may run`,
      );
    }
    this.#renewedAtMs = nowMs;
  }

  /** If the server does not answer, the lock expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#ask("DELIFEQ").catch(() => {});
  }

  #ask(command: string, ...options: string[]): Promise<RawReply> {
    const node = this.#target.ownerOf(new TextEncoder().encode(this.#key));
    const words = [command, this.#key, this.#token, ...options];
    return this.#target.withLink(node, (link) => link.ask(words));
  }
}
