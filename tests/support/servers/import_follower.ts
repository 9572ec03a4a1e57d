// `mayfly import --follow` as a child process.
import { until } from "../polling.ts";
import { MayflyProcess, type Output } from "./server.ts";

const WAIT_MS = 60_000;

export class ImportFollower {
  readonly #process: MayflyProcess;
  #hasEnded = false;

  constructor(source: string | number, targetPort: number, env: Record<string, string> = {}) {
    const address = typeof source === "string" ? source : `redis://127.0.0.1:${source}`;
    const args = ["import", address, "--follow", "--port", String(targetPort)];
    this.#process = new MayflyProcess(args, { env });
    this.#process.exit.then(() => this.#hasEnded = true);
  }

  /** Waits until it has printed `count` lines that match. Throws if it ends first. */
  async untilPrinted(pattern: RegExp, count = 1): Promise<void> {
    await until(`the import prints ${pattern}`, () => this.#process.output(), (output) => {
      if (output.stdout.split("\n").filter((line) => pattern.test(line)).length >= count) {
        return true;
      }
      if (this.#hasEnded) throw new Error(`The import has ended: ${JSON.stringify(output)}`);
      return false;
    }, WAIT_MS);
  }

  signal(name: Deno.Signal): void {
    this.#process.signal(name);
  }

  /** Waits for its end. The code is null if it is still running. */
  async ended(): Promise<Output & { readonly code: number | null }> {
    return { code: await this.#process.exitWithin(WAIT_MS), ...this.#process.output() };
  }

  /** Presses Ctrl-C, and waits for its end. */
  interrupt(): ReturnType<ImportFollower["ended"]> {
    this.signal("SIGINT");
    return this.ended();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.signal("SIGKILL");
    await this.#process.exit;
  }
}
