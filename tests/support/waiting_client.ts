// A client that waits for a string to take it away, without a command that does so: what commands that wait ask of the engine.
import type { CommandContext, Finish } from "../../src/commands/context/context.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { RequestBatch } from "../../src/protocol/request_batch.ts";
import { ReplyBuffer } from "../../src/protocol/reply_buffer.ts";
import { RespWriter } from "../../src/protocol/resp_writer.ts";
import { ReplyChunkPool } from "../../src/server/chunk_pool.ts";
import { ClientSession } from "../../src/server/client_session.ts";
import { TYPE_STRING } from "../../src/store/store.ts";

const SLACK_BYTES = 8;
const encoder = new TextEncoder();

class WaitingSession extends ClientSession {
  constructor(readonly id: number) {
    super(true, "", "", 0);
  }

  push(): void {}
  kill(): void {}
  bufferedBytes(): { input: number; output: number } {
    return { input: 0, output: 0 };
  }
}

export class WaitingClient {
  readonly session: ClientSession;
  readonly #engine: Engine;
  readonly #writer = new RespWriter(new ReplyBuffer(new ReplyChunkPool()));

  constructor(engine: Engine, id: number) {
    this.#engine = engine;
    this.session = new WaitingSession(id);
  }

  /** Takes the first value that any of the keys has from now on: the reply of GETDEL, `*-1` after the timeout. */
  async take(keys: readonly string[], timeoutMs = 0): Promise<string> {
    const finish = await this.#begin(keys, timeoutMs);
    finish(this.#writer);
    return new TextDecoder().decode(this.#writer.out.takeBytes());
  }

  #begin(keys: readonly string[], timeoutMs: number): Promise<Finish> {
    const { store, waits } = this.#engine, { session } = this, batch = new RequestBatch();
    const names = keys.map((key) => encoder.encode(key));
    const bytes = new Uint8Array(names.reduce((sum, { length }) => sum + length, SLACK_BYTES));
    batch.reset(bytes, new DataView(bytes.buffer));
    let at = 0, parked: Promise<Finish> | null = null;
    names.forEach((name, i) => {
      bytes.set(name, at);
      batch.argHash[i] = store.hash(batch.view, at, at + name.length, session.database);
      at += name.length;
    });
    const shards = [...new Set(names.map((_, i) => store.shardOf(batch.argHash[i])))]
      .sort((a, b) => a.number - b.number);
    for (const shard of shards) store.lockChange(shard);
    const context = {
      session,
      batch,
      first: 0,
      argBytes: (index: number) => names[index],
      argLength: (index: number) => names[index].length,
      services: this.#engine.services,
      reply: this.#writer,
      park: (task: Promise<Finish>) => parked = task,
    };
    waits.begin(context as unknown as CommandContext, {
      timeoutMs,
      type: TYPE_STRING,
      command: "getdel",
      keys: names.map((name, index) => ({ index, args: [name], keyArgument: 1 })),
      onTimeout: (reply) => reply.nilArray(),
    });
    for (const shard of shards) store.unlockChange(shard);
    return parked ?? Promise.resolve(() => {});
  }
}
