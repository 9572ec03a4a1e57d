// A client that runs the command benchmark's scripts on a server, and measures the server's CPU
// time.
import { Buffer } from "node:buffer";
import { readReplies } from "../../src/cli/client/closed_loop.ts";
import { ReplyScanner } from "../../src/cli/client/reply_scanner.ts";
import { writeAll } from "../../src/cli/client/socket.ts";
import { expand } from "../growth/script.ts";
import { type LoadConnection, openSocket } from "../peers/load/load_connection.ts";
import type { RunningServer } from "../peers/servers/peers.ts";
import { settledCpuUs } from "../peers/servers/process_cpu.ts";

const READ_BYTES = 256 * 1024;
const DUMP_ARGUMENT = "$6\r\n{dump}\r\n";

/** A script, repeated `depth` times and encoded. */
export interface Pipeline {
  readonly bytes: Uint8Array;
  readonly replyCount: number;
  readonly depth: number;
}

export class ErrorReplyError extends Error {}

async function connect(port: number): Promise<LoadConnection> {
  const socket = await openSocket(port);
  return { socket, scanner: new ReplyScanner("resp", -1), readBuffer: new Uint8Array(READ_BYTES) };
}

async function exchange(connection: LoadConnection, bytes: Uint8Array, count: number) {
  await Promise.all([writeAll(connection.socket, bytes), readReplies(connection, count)]);
  if (connection.scanner.errors > 0) throw new ErrorReplyError(connection.scanner.firstError);
}

async function discardInput({ socket, readBuffer }: LoadConnection): Promise<void> {
  while (await socket.read(readBuffer).catch(() => 0) > 0);
}

/** A client that runs scripts. Every method throws an `ErrorReplyError` if a reply is an error. */
export class ScriptClient implements Disposable {
  readonly #others: LoadConnection[] = [];

  private constructor(
    readonly server: RunningServer,
    private readonly main: LoadConnection,
    private readonly size: number,
  ) {}

  static async open(server: RunningServer, size: number): Promise<ScriptClient> {
    return new ScriptClient(server, await connect(server.port), size);
  }

  /** Runs a script once. Other clients that it starts stay connected. */
  async run(script: string): Promise<void> {
    for (const { text, commandCount, isFromOther } of expand(script, this.size)) {
      const connection = isFromOther ? await connect(this.server.port) : this.main;
      if (isFromOther) this.#others.push(connection);
      await exchange(connection, Buffer.from(text, "latin1"), commandCount);
      if (isFromOther) void discardInput(connection);
    }
  }

  async encode(script: string): Promise<Pipeline> {
    let [{ text, commandCount }] = expand(script, this.size);
    if (text.includes(DUMP_ARGUMENT)) text = text.split(DUMP_ARGUMENT).join(await this.#dump());
    return { bytes: Buffer.from(text, "latin1"), replyCount: commandCount, depth: 1 };
  }

  send({ bytes, replyCount }: Pipeline): Promise<void> {
    return exchange(this.main, bytes, replyCount);
  }

  /** Sends a pipeline `count` times. Returns the server's CPU time per script. */
  async cpuUs(pipeline: Pipeline, count: number): Promise<number> {
    const startUs = await settledCpuUs(this.server.pid);
    for (let i = 0; i < count; i++) await this.send(pipeline);
    return (await settledCpuUs(this.server.pid) - startUs) / (count * pipeline.depth);
  }

  [Symbol.dispose](): void {
    for (const { socket } of [this.main, ...this.#others]) socket.close();
  }

  /** Returns the raw reply to `DUMP d`. It is a bulk string, so it can be sent as an argument. */
  async #dump(): Promise<string> {
    const { socket, scanner, readBuffer } = this.main;
    await writeAll(socket, Buffer.from(expand("DUMP d", 0)[0].text));
    for (let text = "";;) {
      const bytes = readBuffer.subarray(0, await socket.read(readBuffer));
      if (bytes.length === 0) throw new Error("the server closed the connection during DUMP");
      text += Buffer.from(bytes).toString("latin1");
      if (scanner.feed(bytes) > 0) return text;
    }
  }
}

export function repeated({ bytes, replyCount }: Pipeline, depth: number): Pipeline {
  return { bytes: Buffer.concat(Array(depth).fill(bytes)), replyCount: replyCount * depth, depth };
}
