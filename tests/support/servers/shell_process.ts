// A command line of the manual, run by `sh` in the repository's root.
import { until } from "../polling.ts";
import { ROOT } from "./serve_task.ts";

export class ShellProcess implements AsyncDisposable {
  /** Standard output and standard error so far, without carriage returns. */
  output = "";
  /** Resolves with the exit code, once the output is complete. */
  readonly exit: Promise<number>;
  readonly #child: Deno.ChildProcess;
  #hasEnded = false;

  /** `"$DENO"` in the script is this Deno. Start a server with `exec`, so that it gets signals. */
  constructor(script: string, env: Record<string, string> = {}) {
    this.#child = new Deno.Command("sh", {
      args: ["-c", `exec 2>&1\n${script}`],
      cwd: ROOT,
      env: { DENO: Deno.execPath(), NO_COLOR: "1", no_proxy: "127.0.0.1", ...env },
      stdin: "null",
      stdout: "piped",
    }).spawn();
    this.exit = this.#collect();
  }

  /** Waits for matching output. Throws if the process ends without it. */
  async untilPrinted(pattern: RegExp): Promise<void> {
    await until(
      `the output has ${pattern}`,
      () => this.output,
      (text) => this.#hasEnded || pattern.test(text),
    );
    if (!pattern.test(this.output)) throw new Error(`Ended without ${pattern}:\n${this.output}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.#hasEnded) this.#child.kill("SIGTERM");
    await this.exit;
  }

  async #collect(): Promise<number> {
    for await (const text of this.#child.stdout.pipeThrough(new TextDecoderStream())) {
      this.output += text.replaceAll("\r", "");
    }
    this.#hasEnded = true;
    return (await this.#child.status).code;
  }
}
