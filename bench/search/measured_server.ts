// A client of a server whose CPU time is measured.
import {
  type Argument,
  connect,
  ErrorReply,
  plain,
  type RespClient,
} from "../../tests/support/clients/resp_client.ts";
import { processCpuUs } from "../peers/servers/process_cpu.ts";
import { compactedCpuUs } from "../peers/servers/compaction.ts";

const COMMANDS_PER_PIPELINE = 100;
/** The minimum CPU time of a round. It is long because the kernel counts in steps of 10 ms. */
const ROUND_US = 400_000;
const WARM_UP_US = 8_000_000;
const TIMEOUT_MS = 600_000;

export class MeasuredServer implements Disposable {
  private constructor(readonly client: RespClient, readonly pid: number, readonly port: number) {}

  static async connect(port: number): Promise<MeasuredServer> {
    const client = await connect(port, { timeoutMs: TIMEOUT_MS });
    const info = String(plain(await client.command("INFO", "server")));
    return new MeasuredServer(client, Number(/process_id:(\d+)/.exec(info)![1]), port);
  }

  get cpuUs(): number {
    return processCpuUs(this.pid);
  }

  /** Like `cpuUs`, but first waits for a running snapshot. */
  compactedCpuUs(): Promise<number> {
    return compactedCpuUs(this.pid, this.port);
  }

  async ask<Reply = unknown>(...command: Argument[]): Promise<Reply> {
    const reply = await this.client.command(...command);
    if (reply instanceof ErrorReply) throw new Error(`${command[0]}: ${plain(reply)}`);
    return plain(reply) as Reply;
  }

  /** Sends the commands for the numbers `[from, to)` in pipelines. */
  async load(
    from: number,
    to: number,
    commandsOf: (number: number) => Argument[][],
  ): Promise<void> {
    for (let first = from; first < to; first += COMMANDS_PER_PIPELINE) {
      const length = Math.min(COMMANDS_PER_PIPELINE, to - first);
      const replies = await this.client.pipeline(
        Array.from({ length }, (_, i) => commandsOf(first + i)).flat(),
      );
      const error = replies.find((reply) => reply instanceof ErrorReply);
      if (error !== undefined) throw new Error(String(plain(error)));
    }
  }

  /** Repeats the commands until V8 has optimized their code, which takes several thousand calls. */
  async warmUp(commands: readonly Argument[][]): Promise<void> {
    await this.#repeat(commands, WARM_UP_US);
  }

  /** Returns the CPU time per command, without pipelining, as the median of several rounds. */
  async costMs(commands: readonly Argument[][], rounds = 3): Promise<number> {
    const costsMs = [];
    for (let round = 0; round < rounds; round++) {
      costsMs.push(await this.#repeat(commands, ROUND_US));
    }
    return costsMs.sort((a, b) => a - b)[rounds >> 1];
  }

  async #repeat(commands: readonly Argument[][], cpuUsMin: number): Promise<number> {
    const startUs = await this.compactedCpuUs();
    let count = 0;
    for (; this.cpuUs - startUs < cpuUsMin; count += commands.length) {
      for (const command of commands) await this.ask(...command);
    }
    return (await this.compactedCpuUs() - startUs) / count / 1000;
  }

  /** Returns a numeric field of FT.INFO. */
  async info(index: string, name: string): Promise<number> {
    const reply = await this.ask<unknown[]>("FT.INFO", index);
    return Number(reply[reply.indexOf(name) + 1]);
  }

  [Symbol.dispose](): void {
    this.client.close();
  }
}

export function report(label: string, text: string): void {
  console.log(`${label.padEnd(44)}${text}`);
}
