// Runs calls on a server and records what clients observe: replies, keyspace events and tracking
// invalidations.
import { createHash } from "node:crypto";
import { MapReply, SetReply } from "../support/clients/reply_parser.ts";
import {
  connect,
  encodeCommand,
  plain,
  type Reply,
  type RespClient,
} from "../support/clients/resp_client.ts";
import { KEYS } from "./generated_calls.ts";

/** How a call is sent. */
export type Path = "direct" | "multi" | "script";

export interface Step {
  readonly call: readonly string[];
  readonly path: Path;
}

export interface Observation {
  readonly reply: unknown;
  readonly events: readonly string[];
  /** Empty unless invalidations are recorded. */
  readonly invalidated: readonly string[];
}

const MARK = "end-of-call";
const SCRIPT = "return redis.pcall(unpack(ARGV))";
/** SETBIT and SETRANGE can make values that are too long for JSON text. */
const TEXT_BYTES_MAX = 65_536;
const latin1 = new TextDecoder("latin1");

/**
 * A reply as JSON, with its RESP types. Sets are sorted, and long strings are replaced by a digest.
 */
function treeOf(reply: Reply): unknown {
  if (Array.isArray(reply)) return reply.map(treeOf);
  if (reply instanceof MapReply) return { map: reply.items.map(treeOf) };
  if (reply instanceof SetReply) return { set: reply.items.map(treeOf).sort() };
  if (reply instanceof Uint8Array) {
    if (reply.length <= TEXT_BYTES_MAX) return latin1.decode(reply);
    return `${reply.length} bytes, SHA-1 ${createHash("sha1").update(reply).digest("hex")}`;
  }
  if (typeof reply === "bigint") return { integer: String(reply) };
  return reply === null || typeof reply !== "object"
    ? reply
    : { [reply.constructor.name]: String(plain(reply)) };
}

function commandsOf({ call, path }: Step): (readonly string[])[] {
  if (path === "script") return [["EVAL", SCRIPT, "0", ...call]];
  return path === "multi" ? [["MULTI"], call, ["EXEC"]] : [call];
}

export class ObservedServer {
  private constructor(
    readonly client: RespClient,
    readonly subscriber: RespClient,
    readonly tracker: RespClient,
  ) {}

  static async open(port: number): Promise<ObservedServer> {
    const [client, subscriber, tracker] = await Promise.all(
      [port, port, port].map((each) => connect(each)),
    );
    await client.command("CONFIG", "SET", "notify-keyspace-events", "AEocT");
    await subscriber.pipeline([["PSUBSCRIBE", "__*keyevent@*"], ["SUBSCRIBE", MARK]]);
    await tracker.pipeline([["HELLO", "3"], ["CLIENT", "TRACKING", "ON"]]);
    return new ObservedServer(client, subscriber, tracker);
  }

  /** Runs the steps as one pipeline. */
  async run(steps: readonly Step[]): Promise<Observation[]> {
    const groups = steps.map(commandsOf);
    const [replies, events] = await Promise.all([
      this.client.pipeline(groups.flatMap((group) => [...group, ["PUBLISH", MARK, ""]])),
      this.#events(steps.length),
    ]);
    let at = 0;
    return groups.map((group, i) => {
      const own = replies.slice(at, at + group.length), last = own.at(-1)!;
      at += group.length + 1;
      // EXEC's only element, or why the call was not queued.
      const reply = group.length === 1 ? last : Array.isArray(last) ? last[0] : own[1];
      return { reply: treeOf(reply), events: events[i], invalidated: [] };
    });
  }

  /** Runs the steps one at a time, while another client tracks all keys. */
  async runTracked(steps: readonly Step[]): Promise<Observation[]> {
    const all: Observation[] = [];
    await this.#track();
    for (const step of steps) {
      all.push({ ...(await this.run([step]))[0], invalidated: await this.#track() });
    }
    return all;
  }

  /** Returns the keys that were invalidated since the last call, and tracks all again. */
  async #track(): Promise<string[]> {
    const keys: string[] = [];
    await this.tracker.send(encodeCommand(["EXISTS", ...KEYS]));
    for (
      let reply = await this.tracker.reply();
      Array.isArray(reply);
      reply = await this.tracker.reply()
    ) {
      keys.push(...plain(reply[1]) as string[] ?? []);
    }
    return keys.sort();
  }

  async #events(count: number): Promise<string[][]> {
    const all: string[][] = [];
    const own: string[] = [];
    while (all.length < count) {
      const [channel, key] = (plain(await this.subscriber.reply()) as string[]).slice(-2);
      if (channel !== MARK) own.push(`${channel.replace("__keyevent", "")} ${key}`);
      else all.push(own.splice(0));
    }
    return all;
  }

  [Symbol.dispose](): void {
    for (const each of [this.client, this.subscriber, this.tracker]) each.close();
  }
}
