// Clients that write through any running node of a cluster, and then check each acknowledged write.
import assert from "node:assert/strict";
import { connect, plain } from "../clients/resp_client.ts";
import { featureNames } from "../data/feature_rows.ts";
import { until } from "../polling.ts";
import { type NodeGroup, WAIT_MS } from "./node_group.ts";
import type { RunningServer } from "./server.ts";

const CLIENT_COUNT: number = 3;
const FAR_MS: number = 2 ** 42;
const NAMES: readonly string[] = featureNames();
/** Long enough for a rename and a patch to be logged without the value. */
const TEXT: string = "x".repeat(70_000);
const DOCUMENT_EVERY: number = 20;

interface Write {
  /** They can be repeated after an unknown outcome. */
  readonly commands: string[][];
  readonly read: string[][];
  readonly expected: unknown[];
}

function rowWrite(n: number): Write {
  const key = `load:${n}`;
  const turn = n % NAMES.length;
  const [deleted, ...kept] = [...NAMES.slice(turn), ...NAMES.slice(0, turn)];
  const pairs = kept.flatMap((name) => [name, `${n}`]);
  return {
    commands: [
      ["HSET", key, deleted, "", ...pairs],
      ["HDEL", key, deleted],
      ["HPEXPIREAT", key, `${FAR_MS}`, "FIELDS", "1", kept[0]],
    ],
    read: [["HGETALL", key], ["HPEXPIRETIME", key, "FIELDS", "2", kept[0], kept[1]]],
    expected: [pairs, [FAR_MS, -1]],
  };
}

function documentWrite(n: number): Write {
  const key = `{load:${n}}`;
  return {
    commands: [
      ["JSON.SET", `${key}draft`, "$", JSON.stringify([0, TEXT])],
      ["RENAME", `${key}draft`, key],
      ["JSON.SET", key, "$[0]", `${n}`],
    ],
    read: [["JSON.GET", key], ["EXISTS", `${key}draft`]],
    expected: [JSON.stringify([n, TEXT]), 0],
  };
}

function writeOf(n: number): Write {
  return n % DOCUMENT_EVERY === 0 ? documentWrite(n) : rowWrite(n);
}

export class UpgradeLoad implements AsyncDisposable {
  #startedCount: number = 0;
  #doneCount: number = 0;
  #isStopped: boolean = false;
  readonly #running: Promise<unknown>;

  constructor(readonly cluster: NodeGroup) {
    this.#running = Promise.all(Array.from({ length: CLIENT_COUNT }, () => this.#run()));
  }

  /** Waits until `count` further writes are acknowledged. */
  async progress(count: number): Promise<void> {
    const wanted = this.#doneCount + count;
    await until(() => `writes succeed\n${this.cluster.output}`, () => this.#doneCount >= wanted);
  }

  /** Lets the running writes finish. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async check(node: RunningServer): Promise<void> {
    using client = await connect(node.port, { timeoutMs: WAIT_MS });
    await client.command("CLIENT", "CONSISTENCY", "STRONG");
    for (let n = 0; n < this.#startedCount; n++) {
      const { read, expected } = writeOf(n);
      assert.deepEqual((await client.pipeline(read)).map(plain), expected, `write ${n}`);
    }
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const n = this.#startedCount++;
      await until(`write ${n} is acknowledged`, () => this.#attempt(n).catch(() => false));
      this.#doneCount++;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  async #attempt(n: number): Promise<boolean> {
    const { nodes } = this.cluster;
    using client = await connect(nodes[n % nodes.length].port, { timeoutMs: WAIT_MS });
    for (const command of writeOf(n).commands) {
      if (/^-[A-Z]/.test(`${plain(await client.command(...command))}`)) return false;
    }
    return true;
  }
}
