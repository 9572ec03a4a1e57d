// A client of an engine without a socket, whose commands may wait.
import { COMMANDS } from "../../../src/commands/table.ts";
import type { Engine } from "../../../src/engine/engine.ts";
import { ReplyBuffer } from "../../../src/protocol/reply_buffer.ts";
import { RespWriter } from "../../../src/protocol/resp_writer.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import { ClientSession } from "../../../src/engine/client_session.ts";
import { CommandRunner } from "../../../src/server/command_runner.ts";
import { READ_MAY_WAIT } from "../../../src/session.ts";
import { TYPE_STRING } from "../../../src/store/store.ts";
import { replaceHandlers } from "../faults/replaced_handlers.ts";
import { linesOf } from "../clients/reply_lines.ts";

const decoder = new TextDecoder();

class ParkingSession extends ClientSession {
  readonly readMode = READ_MAY_WAIT;

  constructor(readonly id: number) {
    super(true, "", "", 0);
  }

  abortSignal(): null {
    return null;
  }
  push(_bytes: Uint8Array): void {}
  kill(): void {}
  bufferedBytes(): { input: number; output: number } {
    return { input: 0, output: 0 };
  }
}

export class ParkingClient {
  readonly session: ParkingSession;
  readonly #engine: Engine;
  readonly #runner: CommandRunner;
  readonly #writer = new RespWriter(new ReplyBuffer(new ReplyChunkPool()));

  constructor(engine: Engine, id: number) {
    this.#engine = engine;
    this.#runner = new CommandRunner({
      engine,
      replyBytesMax: () => Infinity,
      gate: null,
      fail: () => {},
    });
    this.session = new ParkingSession(id);
  }

  /** Runs a line of words. Returns the reply's lines joined by spaces, without type marks. */
  async run(line: string): Promise<string> {
    return linesOf(decoder.decode(await this.send(line.split(" ")))).join(" ");
  }

  /** Runs a command, and returns its reply as RESP. */
  async send(words: readonly (string | Uint8Array)[]): Promise<Uint8Array> {
    const waiting = this.#runner.start(this.session, [words], this.#writer);
    if (waiting !== null) await waiting;
    return this.#writer.out.takeBytes();
  }

  /**
   * A blocking GETDEL, which takes the first string that any key gets from now on. Returns `*-1`
   * after the timeout.
   */
  take(keys: readonly string[], timeoutMs = 0): Promise<string> {
    using _ = replaceHandlers(COMMANDS.get("blpop"), {
      run: (c) =>
        c.runners.waits.begin(c, {
          timeoutMs,
          type: TYPE_STRING,
          command: "getdel",
          keys: keys.map((_, i) => ({
            index: i + 1,
            args: [c.argBytes(i + 1).slice()],
            keyArgument: 1,
          })),
          onTimeout: (reply) => reply.nilArray(),
        }),
    });
    return this.send(["BLPOP", ...keys, "0"]).then((bytes) => decoder.decode(bytes));
  }

  /** Closes the connection. */
  leave(): void {
    this.#engine.forget(this.session);
  }
}
