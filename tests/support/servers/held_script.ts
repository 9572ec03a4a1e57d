// A script that stays between its two writes until the test releases it.
import { connect, plain } from "../clients/resp_client.ts";
import type { RunningServer } from "./server.ts";

/** The server checks a script's time during its loops. */
const TRANSFER = `
  redis.call('DECRBY', KEYS[1], 40)
  for i = 1, 2e7 do end
  redis.log(redis.LOG_WARNING, 'is held')
  for i = 1, 2e7 do end
  return redis.call('INCRBY', KEYS[2], 40)`;

/** Moves 40 from the key `from`, which starts at 100, to the key `to`, which starts at 0. */
export class HeldScript implements Disposable {
  readonly #path = Deno.makeTempFileSync({ prefix: "mayfly-release-" });
  /** The script's reply, or `closed`. */
  outcome: Promise<unknown> | null = null;

  /** The modules that its server must load. */
  get preloads(): string[] {
    const url = new URL("../faults/holding_worker.ts", import.meta.url);
    url.searchParams.set("path", this.#path);
    return [url.href];
  }

  /** Resolves after the script's first write. */
  async start(server: RunningServer): Promise<void> {
    const client = await connect(server.port, { timeoutMs: 120_000 });
    await client.command("MSET", "from", "100", "to", "0");
    this.outcome = client.command("EVAL", TRANSFER, "2", "from", "to", "a secret")
      .then(plain, () => "closed").finally(() => client.close());
    await server.untilLogged(/is held/);
  }

  /** Lets the script continue, as if it had run for another `seconds`. */
  release(seconds: number = 1): void {
    Deno.truncateSync(this.#path, seconds);
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.#path);
  }
}
