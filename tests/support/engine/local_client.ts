// Clients of in-process cluster nodes, and loads that cause expiry and eviction.
import assert from "node:assert/strict";
import { ByteQueue } from "../clients/byte_queue.ts";
import { stateBy } from "../servers/data_directory.ts";
import type { LocalNode } from "./local_node.ts";
import { type Reply, ReplyParser } from "../clients/reply_parser.ts";
import { type Argument, encodeCommand } from "../clients/resp_client.ts";
import type { Random } from "../store/store_access.ts";
import type { StoppedClock } from "../stopped_clock.ts";
import { latin1Bytes } from "../data/latin1_bytes.ts";

const CHANGES = 1500;
const KEYS = 700;
const VALUE_BYTES_MAX = 30_000;
const TRIES_MAX = 3000;
const LOOKS_MAX = 100;
const LOOK_MS = 20;

/** Anything that runs commands. */
export type Commander = Pick<LocalClient, "command">;

export const latin1 = (text: string): Uint8Array => latin1Bytes(text);

/** A client of the node, in this thread. */
export class LocalClient {
  readonly #node: LocalNode;
  constructor(node: LocalNode) {
    this.#node = node;
  }

  async command(...args: Argument[]): Promise<Reply> {
    const queue = new ByteQueue(), parser = new ReplyParser(queue);
    for (let tries = 0;; tries++) {
      try {
        queue.push(latin1(this.#node.path.longReplies(encodeCommand(args))));
        return parser.next() ?? null;
      } catch (error) {
        // The command is waiting for WAL space or for a key.
        if (!/of 1 commands ran/.test((error as Error).message)) throw error;
        if (/1 of 1/.test((error as Error).message) || tries > TRIES_MAX) return null;
        await new Promise((resolve) => setTimeout(resolve, 1));
      }
    }
  }
}

/**
 * Writes values with short TTLs, some of which are removed again, both alone and in transactions.
 */
export async function fill(
  client: Commander,
  clock: StoppedClock,
  random: Random,
  changeCount = CHANGES,
  hasTransactions = true,
): Promise<void> {
  const below = (count: number) => random.below(count);
  for (let i = 0; i < changeCount; i++) {
    const key = `key:${below(KEYS)}`, hash = `hash:${below(KEYS)}`, ms = String(1 + below(60));
    const value = "x".repeat(below(VALUE_BYTES_MAX));
    const changes = [
      ["SET", key, value, "PX", ms],
      ["SET", key, value],
      ["PEXPIRE", key, ms],
      ["PERSIST", key],
      ["APPEND", key, "more"],
      ["HSET", hash, `field:${below(5)}`, value.slice(0, 100)],
      ["HPEXPIRE", hash, ms, "FIELDS", "1", `field:${below(5)}`],
      ["HPERSIST", hash, "FIELDS", "1", `field:${below(5)}`],
      ["PEXPIRE", hash, ms],
      ["PERSIST", hash],
    ];
    const isTransaction = hasTransactions && below(5) === 0;
    if (isTransaction) await client.command("MULTI");
    for (let count = isTransaction ? 4 : 1; count > 0; count--) {
      await client.command(...changes[below(changes.length)]!);
    }
    if (isTransaction) await client.command("EXEC");
    clock.advance(1);
    // Let the replication log advance.
    if (i % 10 === 0) await new Promise((resolve) => setTimeout(resolve, 0));
  }
}

/** Waits until these nodes hold the same non-empty data. */
export async function holdTheSame(nodes: readonly LocalNode[], what: string): Promise<void> {
  for (let tries = 0;; tries++) {
    const states: string[][] = [];
    for (const node of nodes) states.push(await stateBy(new LocalClient(node)));
    const isSame = states.every((state) => state.join() === states[0]!.join());
    if (isSame && states[0]!.length > 0) return;
    if (tries > LOOKS_MAX) assert.deepEqual(states[1], states[0], what);
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
  }
}
