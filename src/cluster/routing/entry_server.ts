// Runs the tasks that the model proxies of other nodes send to this shard group.
import { BufferPool } from "../../bytes/buffer_pool.ts";
import { ConsistencyChoice } from "../../commands/cluster/consistency_choice.ts";
import type { Engine } from "../../engine/engine.ts";
import { FORWARD_ANSWER_MS } from "../../limits.ts";
import type { AnswerGate } from "../../server/command_runner.ts";
import {
  decodeRequest,
  encodeReplies,
  MESSAGE_BYTES_MAX,
} from "../../server/entries/entry_messages.ts";
import { EntryRunner } from "../../server/entries/entry_runner.ts";
import { COMMAND_OF } from "../../server/entries/entry_task.ts";

export class EntryServer {
  readonly #runner: EntryRunner;

  constructor(engine: Engine, gate: AnswerGate | null, fail: (error: unknown) => void) {
    const pool = new BufferPool(), pause = () => engine.services.yieldToClients();
    pool.bytesMax = MESSAGE_BYTES_MAX;
    this.#runner = new EntryRunner({ engine, gate, pool, fail, pause, limit });
  }

  /** Returns the reply to a request. That of a long read covers only the first keys. */
  async answer(args: readonly Uint8Array[], level: number): Promise<Uint8Array> {
    const task = decodeRequest(args), space = task.space!, { leftBytes } = space;
    // A later version may have more verbs.
    if (!Object.hasOwn(COMMAND_OF, task.verb)) return encodeReplies(task.keys.map(() => "failed"));
    const isEnough = () => leftBytes - Math.max(0, space.leftBytes) >= MESSAGE_BYTES_MAX;
    return encodeReplies(await this.#runner.run(task, new ConsistencyChoice(level), isEnough));
  }
}

function limit<Value>(waiting: Promise<Value>): Promise<Value | null> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(null), FORWARD_ANSWER_MS);
    void waiting.then(resolve).then(() => clearTimeout(timer));
  });
}
