// Runs the tasks that the model proxies of other nodes send to this shard group.
import { BufferPool } from "../../bytes/buffer_pool.ts";
import { ConsistencyChoice } from "../../commands/cluster/consistency_choice.ts";
import type { Engine } from "../../engine/engine.ts";
import { FORWARD_ANSWER_MS } from "../../limits.ts";
import { VERSIONS_KEY } from "../../process/shared_versions.ts";
import type { AnswerGate } from "../../server/command_runner.ts";
import {
  decodeRequest,
  encodeReplies,
  MESSAGE_BYTES_MAX,
} from "../../server/entries/entry_messages.ts";
import { EntryRunner } from "../../server/entries/entry_runner.ts";
import { COMMAND_OF, type EntryTask } from "../../server/entries/entry_task.ts";
import { VersionExchange } from "./version_exchange.ts";

export class EntryServer {
  readonly #runner: EntryRunner;
  readonly #versions: VersionExchange;

  constructor(engine: Engine, gate: AnswerGate | null, fail: (error: unknown) => void) {
    const pool = new BufferPool(), pause = () => engine.services.yieldToClients();
    pool.bytesMax = MESSAGE_BYTES_MAX;
    this.#runner = new EntryRunner({ engine, gate, pool, fail, pause, limit });
    this.#versions = new VersionExchange(engine);
  }

  /** Returns the reply to a request. That of a long read covers only the first keys. */
  async answer(args: readonly Uint8Array[], level: number): Promise<Uint8Array> {
    const task = decodeRequest(args), space = task.space!, { leftBytes } = space;
    // A later version may have more verbs.
    if (!Object.hasOwn(COMMAND_OF, task.verb)) return encodeReplies(task.keys.map(() => "failed"));
    const isEnough = () => leftBytes - Math.max(0, space.leftBytes) >= MESSAGE_BYTES_MAX;
    const run = (each: EntryTask) => this.#runner.run(each, new ConsistencyChoice(level), isEnough);
    const isExchange = task.keys[0] === VERSIONS_KEY;
    return encodeReplies(await (isExchange ? this.#versions.serve(task, run) : run(task)));
  }
}

function limit<Value>(waiting: Promise<Value>): Promise<Value | null> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(null), FORWARD_ANSWER_MS);
    void waiting.then(resolve).then(() => clearTimeout(timer));
  });
}
