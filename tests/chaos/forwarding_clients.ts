// Text clients that send pipelines to arbitrary nodes, which forward them, and the checks of their
// writes. Each connection appends increasing numbers to lists of its own, because a node may still
// run the commands of a connection that the client has given up.
import { openTcp, writeAll } from "../../src/cli/client/socket.ts";
import { closeQuietly } from "../../src/runtime/quiet_close.ts";
import { ChaosClient, pause } from "./chaos_client.ts";
import type { Check } from "./chaos_run.ts";

const CLIENTS = 4;
const LISTS_PER_CONNECTION = 4;
const PIPELINES_PER_CONNECTION = 20;
const PIPELINE_WRITES_MAX = 300;
const RUN_WRITES_MAX = 100;
const READ_SHARE = 0.1;
/** Per client. Older lists are checked and deleted during the run, to bound its memory. */
const LISTS_KEPT_MAX = 200;
/** Longer than a node takes to retry a forwarded write and to wait for its reply. */
const PIPELINE_MS_MAX = 30_000;
const CHECK_MS_MAX = 120_000;
const REFUSAL = /^ERROR: (?:MOVED|CLUSTERDOWN|TRYAGAIN|READONLY|LOADING|MISCONF) /;
const NO_ANSWER = /^ERROR: (?:.* outcome is unknown|Timeout limit was reached)/;

const CHECK_NAMES = {
  missing: "acknowledged forwarded writes missing",
  repeated: "forwarded writes present twice",
  refused: "refused forwarded writes present",
  reordered: "acknowledged forwarded writes out of order",
  wrong: "wrong replies to forwarded commands",
  stale: "forwarded reads that miss their connection's writes",
} as const;

/** Numbers of commands, by outcome. */
export type OutcomeCounts = Record<"acknowledged" | "refused" | "unknown", number>;

/** An RPUSH, and the LLEN that may precede it. A reply is undefined if it has not arrived. */
interface Write {
  readonly hasRead: boolean;
  readReply?: string | undefined;
  reply?: string | undefined;
}

interface List {
  readonly key: string;
  readonly port: number;
  /** The value of a write is its index. */
  readonly writes: Write[];
}

function pick<Item>(items: readonly Item[]): Item {
  return items[Math.floor(Math.random() * items.length)];
}

/** Returns a length from 1 to `max`. Each order of magnitude is equally likely. */
function randomLength(max: number): number {
  return Math.round(max ** Math.random());
}

function outcomeOf(reply: string = ""): keyof OutcomeCounts {
  if (/^\d+$/.test(reply)) return "acknowledged";
  return REFUSAL.test(reply) ? "refused" : "unknown";
}

/** Sends the lines together, and returns the replies that arrive before the connection is lost. */
async function exchange(socket: Deno.TcpConn, lines: readonly string[]): Promise<string[]> {
  const timer = setTimeout(() => closeQuietly(socket), PIPELINE_MS_MAX);
  const buffer = new Uint8Array(4096);
  let text = "";
  try {
    await writeAll(socket, new TextEncoder().encode(`${lines.join("\n")}\n`));
    while (text.split("\n").length <= lines.length) {
      const bytes = await socket.read(buffer);
      if (bytes === null) break;
      text += String.fromCharCode(...buffer.subarray(0, bytes));
    }
  } catch {
    // The missing replies count as unknown outcomes.
  }
  clearTimeout(timer);
  return text.split("\n").slice(0, -1);
}

export class ForwardingClients {
  readonly #ports: readonly number[];
  readonly #tags: readonly string[];
  readonly #restMs: number;
  readonly #violations: { name: string; text: string }[] = [];
  #counts: OutcomeCounts = { acknowledged: 0, refused: 0, unknown: 0 };
  #listCount: number = 0;
  #writeCount: number = 0;
  #isOver: boolean = false;

  /** `tags` are the hash tags of the lists. A client rests for `restMs` per command of a pipeline. */
  constructor(ports: readonly number[], tags: readonly string[], restMs: number) {
    this.#ports = ports;
    this.#tags = tags;
    this.#restMs = restMs;
  }

  /** Resolves after `end()`, once all lists are checked. */
  async run(): Promise<void> {
    await Promise.all(Array.from({ length: CLIENTS }, async (): Promise<void> => {
      const lists: List[] = [];
      while (!this.#isOver) {
        lists.push(...await this.#useConnection(pick(this.#ports)));
        await this.#checkAndDelete(lists.splice(0, lists.length - LISTS_KEPT_MAX));
      }
      await this.#checkAndDelete(lists);
    }));
  }

  end(): void {
    this.#isOver = true;
  }

  /** Returns the outcomes since the previous call. */
  takeCounts(): OutcomeCounts {
    const counts = this.#counts;
    this.#counts = { acknowledged: 0, refused: 0, unknown: 0 };
    return counts;
  }

  /** Returns the results, which are complete once `run()` has resolved. */
  checks(): Check[] {
    return Object.values(CHECK_NAMES).map((name) => ({
      name,
      violations: this.#violations.filter((each) => each.name === name).map(({ text }) => text),
      of: `${this.#writeCount} writes`,
      trustsClocks: name === CHECK_NAMES.stale,
    }));
  }

  async #useConnection(port: number): Promise<List[]> {
    await pause(this.#restMs);
    const socket = await openTcp({ hostname: "127.0.0.1", port }).catch(() => null);
    if (socket === null) return [];
    const lists = Array.from({ length: LISTS_PER_CONNECTION }, (): List => {
      return { key: `${pick(this.#tags)}forwarded:${this.#listCount++}`, port, writes: [] };
    });
    for (let i = 0; i < PIPELINES_PER_CONNECTION && !this.#isOver; i++) {
      if (!await this.#sendPipeline(socket, lists)) break;
    }
    closeQuietly(socket);
    return lists;
  }

  /** Returns false if the connection is lost. */
  async #sendPipeline(socket: Deno.TcpConn, lists: readonly List[]): Promise<boolean> {
    const length = randomLength(PIPELINE_WRITES_MAX);
    const writes: Write[] = [];
    const lines: string[] = [];
    while (writes.length < length) {
      const list = pick(lists);
      for (let left = randomLength(RUN_WRITES_MAX); left > 0 && writes.length < length; left--) {
        const write: Write = { hasRead: Math.random() < READ_SHARE };
        if (write.hasRead) lines.push(`LLEN ${list.key}`);
        lines.push(`RPUSH ${list.key} ${list.writes.length}`);
        list.writes.push(write);
        writes.push(write);
      }
    }
    const replies = await exchange(socket, lines);
    const isComplete = replies.length >= lines.length;
    for (const i of lines.keys()) this.#counts[outcomeOf(replies[i])]++;
    for (const write of writes) {
      if (write.hasRead) write.readReply = replies.shift();
      write.reply = replies.shift();
    }
    await pause(lines.length * this.#restMs);
    return isComplete;
  }

  async #checkAndDelete(lists: readonly List[]): Promise<void> {
    const client = new ChaosClient(this.#ports, PIPELINE_MS_MAX);
    try {
      for (const list of lists) {
        const endMs = performance.now() + CHECK_MS_MAX;
        let outcome = await client.ask(list.key, ["LRANGE", list.key, "0", "-1"]);
        while (typeof outcome === "symbol") {
          if (performance.now() > endMs) throw new Error(`no node has served ${list.key}`);
          outcome = await client.ask(list.key, ["LRANGE", list.key, "0", "-1"]);
        }
        this.#check(list, (outcome.value as readonly string[]).map(Number));
        await client.ask(list.key, ["DEL", list.key]);
      }
    } finally {
      client.close();
    }
  }

  #check({ key, port, writes }: List, values: readonly number[]): void {
    /** The list's length after the previous acknowledged write. */
    let lengthBefore = 0;
    for (const [value, { reply, readReply }] of writes.entries()) {
      const length = values.indexOf(value) + 1;
      const report = (check: keyof typeof CHECK_NAMES, answer: string = "no reply"): void => {
        const found = length === 0 ? "absent" : `element ${length}`;
        const text = `${value} in ${key} through port ${port} is ${found}: received ${answer}`;
        this.#violations.push({ name: CHECK_NAMES[check], text });
      };
      for (const each of [readReply, reply]) {
        if (each === undefined || NO_ANSWER.test(each)) continue;
        if (outcomeOf(each) === "unknown") report("wrong", each);
      }
      if (length > 0 && values.includes(value, length)) report("repeated", reply);
      if (length > 0 && outcomeOf(reply) === "refused") report("refused", reply);
      if (outcomeOf(reply) !== "acknowledged") continue;
      if (length === 0) {
        report("missing", reply);
        continue;
      }
      if (length < lengthBefore) report("reordered", reply);
      if (values[Number(reply) - 1] !== value) report("wrong", reply);
      // Only a read before an acknowledged write counts, because a replica without a primary
      // serves old values.
      if (outcomeOf(readReply) === "acknowledged") {
        if (Number(readReply) >= length) report("wrong", `${readReply} for the LLEN before it`);
        if (Number(readReply) < lengthBefore) {
          report("stale", `${readReply} for the LLEN before it`);
        }
      }
      lengthBefore = length;
    }
    this.#writeCount += writes.length;
  }
}
