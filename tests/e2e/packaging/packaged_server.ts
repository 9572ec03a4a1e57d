// A server that any command starts, such as the self-extracting file or a container.
import assert from "node:assert/strict";
import { ShellProcess } from "../../support/servers/shell_process.ts";
import { shellLine } from "./program_run.ts";

export class PackagedServer implements AsyncDisposable {
  readonly #process: ShellProcess;

  private constructor(process: ShellProcess) {
    this.#process = process;
  }

  /** Waits for the ready line. Throws with the output if the command ends before it. */
  static async start(command: readonly string[]): Promise<PackagedServer> {
    const process = new ShellProcess(`exec ${shellLine(command)}`);
    await process.untilPrinted(/ready: /);
    return new PackagedServer(process);
  }

  get output(): string {
    return this.#process.output;
  }

  /** The process ID that the server logged. */
  get pid(): number {
    return Number(/, pid (\d+)/.exec(this.output)![1]);
  }

  /** Returns a file of the server's folder in `/proc`. */
  procFile(name: string): string {
    return Deno.readTextFileSync(`/proc/${this.pid}/${name}`);
  }

  /** Sends SIGTERM to the server, and throws unless the command then exits with 0. */
  async [Symbol.asyncDispose](): Promise<void> {
    Deno.kill(this.pid, "SIGTERM");
    assert.equal(await this.#process.exit, 0, this.output);
    assert.match(this.output, /stopping: SIGTERM/);
  }
}
