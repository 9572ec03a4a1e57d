// Runs transactions on all data types exactly once, on the cluster and on a standalone server as
// its model, and compares primaries, replicas and the model.
import { type Connection, withTimeout } from "../../src/cli/client/connection.ts";
import { ChaosClient, connectionTo, pause } from "./chaos_client.ts";
import {
  canonical,
  randomCommands,
  readCommands,
  replyText,
  SCRIPT,
  worksInRelease,
} from "./chaos_commands.ts";

/** Each tag has one client, so its transactions have a single order. */
export const MODEL_TAGS = ["{a}", "{b}", "{c}", "{d}"];
const TIMEOUT_MS = 3000;
/** A replica may lag, or be loading, for this long. */
const CATCH_UP_MS = 30_000;
const SCRIPT_LOAD_EVERY = 50;

export class ChaosModel {
  transactions = 0;
  /** Some nodes may run the earlier version. */
  isUpgrading = false;
  comparisons = 0;
  readonly differences: string[] = [];
  readonly #ports: readonly number[];
  readonly #modelPort: number;
  readonly #restMs: number;
  /** For each tag, a comparison that waits for the client's next pause. */
  readonly #requests = new Map<string, (primary: number, model: Connection) => Promise<void>>();
  #isOver = false;

  constructor(ports: readonly number[], modelPort: number, restMs: number) {
    this.#ports = ports;
    this.#modelPort = modelPort;
    this.#restMs = restMs;
  }

  /** Resolves after `end()`. */
  async run(): Promise<void> {
    await Promise.all(MODEL_TAGS.map((tag) => this.#run(tag)));
  }

  end(): void {
    this.#isOver = true;
  }

  /**
   * Compares every node that holds a tag's keys with the model. `groupOf` returns a node's shard
   * group.
   */
  async compare(groupOf: (port: number) => readonly number[]): Promise<void> {
    await Promise.all(MODEL_TAGS.map((tag) =>
      new Promise<void>((resolve, reject) => {
        this.#requests.set(tag, async (primary, model) => {
          const expected = await read(model, tag);
          await Promise.all(
            groupOf(primary).map((port) => {
              return this.#compare(tag, expected, port, port === primary);
            }),
          ).then(() => resolve(), reject);
        });
      })
    ));
  }

  async #run(tag: string): Promise<void> {
    const client = new ChaosClient(this.#ports, TIMEOUT_MS), counter = `${tag}transactions`;
    using model = connectionTo(this.#modelPort);
    await model.open();
    // `commands` has been sent if it is not null, and may have run.
    let done = 0, commands: string[][] | null = null;
    const commit = async () => {
      const reply = await model.pipeline([["MULTI"], ...commands!, ["EXEC"]]);
      commands = null;
      done++;
      this.transactions++;
      return replyText(reply);
    };
    for (; !this.#isOver; await pause(this.#restMs)) {
      // WATCH keeps an earlier attempt with an unknown outcome from running in addition to this
      // one.
      const found = await client.ask(tag, ["WATCH", counter], ["GET", counter]);
      if (typeof found === "symbol") continue;
      if (commands !== null && Number(found.value) === done + 1) await commit();
      if (Number(found.value) !== done) {
        throw new Error(`${tag} has ${found.value} transactions, and ${done} were acknowledged`);
      }
      const request = commands === null ? this.#requests.get(tag) : undefined;
      if (request !== undefined) {
        this.#requests.delete(tag);
        await request(client.portOf(tag), model);
      }
      const attempt = commands ??= [["INCR", counter], ...randomCommands(tag, done + 1)]
        .filter((command) => !this.isUpgrading || worksInRelease(command));
      const load = done % SCRIPT_LOAD_EVERY === 0
        ? [["SCRIPT", "LOAD", `${SCRIPT} -- ${done}`]]
        : [];
      const outcome = await client.ask(tag, ...load, ["MULTI"], ...attempt, ["EXEC"]);
      if (typeof outcome === "symbol" || outcome.value === null) continue;
      if (await commit() !== replyText(outcome.value)) {
        this.differences.push(`${tag}: the replies to ${attempt.map(([name]) => name)}`);
      }
    }
    client.close();
  }

  async #compare(tag: string, expected: string[], port: number, isPrimary: boolean): Promise<void> {
    const endMs = performance.now() + CATCH_UP_MS;
    this.comparisons++;
    for (;; await pause(100)) {
      using node = connectionTo(port);
      // On a primary, each of the reads waits for a commit.
      const found = await withTimeout(node, CATCH_UP_MS, async () => {
        await node.open();
        return await read(node, tag);
      }).catch((error: Error) => error);
      const index = found instanceof Error ? 0 : expected.findIndex((text, i) => text !== found[i]);
      if (index < 0) return;
      if (performance.now() < endMs && (found instanceof Error || !isPrimary)) continue;
      const what = found instanceof Error ? found.message : readCommands(tag)[index]!.slice(0, 2);
      return void this.differences.push(`${isPrimary ? "primary" : "replica"} ${port}: ${what}`);
    }
  }
}

async function read(connection: Connection, tag: string): Promise<string[]> {
  const texts: string[] = [];
  for (const command of readCommands(tag)) {
    texts.push(canonical(command, await connection.ask(command)));
  }
  return texts;
}
