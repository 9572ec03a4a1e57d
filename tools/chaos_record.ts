// What clients of a cluster see while its nodes fall: they read and write all the time, and afterwards it can be told whether
// that was right.
import type { Reply } from "../src/cli/client/connection.ts";
import { ChaosClient, type Outcome, REFUSED } from "./chaos_client.ts";
import { findContradiction, type Operation } from "./register_history.ts";

/** Every other one is read at STRONG alone, the others at any level that shows the newest value. */
const REGISTERS = 6;
const CLIENTS = 8;
/** Between two commands of a client: the machine has the cluster to run, too. */
const REST_MS = 5;
const LOOK_MS = 5;
const RECOVERY_MS_MAX = 60_000;
const PATIENCE_MS = 2000;
/** Of every other client: it still waits for a node that stands still when that goes on. */
export const LONG_PATIENCE_MS = 20_000;
/** The more are on their way when a node falls, the surer a loss is seen. */
const KEPT_AT_ONCE = 4;
const KEYS_PER_LOOK = 500;
const PASSING_MS = 300;
/** Keys that have expired are looked at again, the latest of them. */
const EXPIRED_MAX = 100;
const NONE = "none";
/** ALL is rarer: it waits for a replica that has just died. */
const LEVELS = ["QUORUM", "QUORUM", "QUORUM", "STRONG", "STRONG", "STRONG", "ALL"] as const;

const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));
const below = (count: number) => Math.floor(Math.random() * count);
const at = (level: string) => ["CLIENT", "CONSISTENCY", "NEXT", level];

export class ChaosRecord {
  readonly #registers: Operation[][] = Array.from({ length: REGISTERS }, () => []);
  /** Acknowledged keys that have to be there at the end. */
  readonly kept: string[] = [];
  /** Keys that were seen to have expired, and those that were there again. */
  readonly #expired: string[] = [];
  expiredCount = 0;
  readonly returned: string[] = [];
  /** When writes were acknowledged, in order. */
  readonly #acknowledgedMs: number[] = [];
  #isOver = false;

  constructor(readonly restMs = REST_MS) {}

  /** Clients ask the nodes on these ports until `end()`; resolves once all are done. */
  async run(ports: readonly number[]): Promise<void> {
    await Promise.all(Array.from({ length: CLIENTS }, async (_, id) => {
      const client = new ChaosClient(ports, id % 2 === 0 ? PATIENCE_MS : LONG_PATIENCE_MS);
      const passing = { key: "" };
      for (let n = 0; !this.#isOver; n++) {
        const name = `${id}.${n}`;
        if (n % 4 === 0) await this.#keep(client, name);
        else if (n % 4 === 1) await this.#write(client, name);
        else if (n % 4 === 2) await this.#read(client);
        else await this.#pass(client, name, passing);
        await pause(this.restMs);
      }
      client.close();
    }));
  }

  end(): void {
    this.#isOver = true;
  }

  async #keep(client: ChaosClient, name: string): Promise<void> {
    const keys = Array.from({ length: KEPT_AT_ONCE }, (_, i) => `kept:${name}.${i}`);
    const outcome = await client.ask(...keys.map((key) => ["SET", key, key]));
    if (this.#isAcknowledged(outcome)) this.kept.push(...keys);
  }

  async #write(client: ChaosClient, value: string): Promise<void> {
    const register = below(REGISTERS), beganMs = performance.now();
    const outcome = await client.ask(
      at(LEVELS[below(LEVELS.length)]!),
      ["SET", `register:${register}`, value],
    );
    if (outcome === REFUSED) return;
    const endedMs = this.#isAcknowledged(outcome) ? performance.now() : Infinity;
    this.#registers[register]!.push({ isWrite: true, value, beganMs, endedMs });
  }

  async #read(client: ChaosClient): Promise<void> {
    const register = below(REGISTERS), beganMs = performance.now();
    const level = isStrong(register) ? "STRONG" : LEVELS[below(LEVELS.length)]!;
    const outcome = await client.ask(at(level), ["GET", `register:${register}`]);
    if (typeof outcome === "symbol") return;
    const value = String(outcome.value ?? NONE), endedMs = performance.now();
    this.#registers[register]!.push({ isWrite: false, value, beganMs, endedMs });
  }

  /** Writes a key that expires soon, looks until it has, and now and then whether an older one is back. */
  async #pass(client: ChaosClient, name: string, passing: { key: string }): Promise<void> {
    const key = `passing:${name}`, expired = this.#expired;
    if (passing.key === "") {
      const outcome = await client.ask(["SET", key, key, "PX", `${PASSING_MS}`]);
      if (this.#isAcknowledged(outcome)) passing.key = key;
      return;
    }
    const isNew = expired.length === 0 || below(2) === 0;
    const looked = isNew ? passing.key : expired[below(expired.length)]!;
    const outcome = await client.ask(at("STRONG"), ["GET", looked]);
    if (typeof outcome === "symbol") return;
    if (!isNew) {
      if (outcome.value !== null) this.returned.push(looked);
    } else if (outcome.value === null) {
      passing.key = "";
      this.expiredCount++;
      expired.push(looked);
      if (expired.length > EXPIRED_MAX) expired.shift();
    }
  }

  #isAcknowledged(outcome: Outcome): boolean {
    if (typeof outcome === "symbol") return false;
    this.#acknowledgedMs.push(performance.now());
    return true;
  }

  /** The longest time without an acknowledged write from then on. */
  longestPauseMs(fromMs: number): number {
    const times = [fromMs, ...this.#acknowledgedMs.filter((ms) => ms > fromMs), performance.now()];
    return Math.max(...times.slice(1).map((ms, i) => ms - times[i]!));
  }

  async untilWritten(afterMs = performance.now()): Promise<void> {
    const endMs = performance.now() + RECOVERY_MS_MAX;
    while (!((this.#acknowledgedMs.at(-1) ?? 0) > afterMs)) {
      if (performance.now() > endMs) throw new Error("no write was acknowledged for a minute");
      await pause(LOOK_MS);
    }
  }

  /** Acknowledged keys that the cluster does not have. */
  async missing(ports: readonly number[]): Promise<string[]> {
    const client = new ChaosClient(ports, LONG_PATIENCE_MS), missing: string[] = [];
    for (let from = 0; from < this.kept.length;) {
      const keys = this.kept.slice(from, from + KEYS_PER_LOOK);
      const outcome = await client.ask(["MGET", ...keys]);
      if (typeof outcome === "symbol") continue;
      const values = outcome.value as readonly Reply[];
      missing.push(...keys.filter((key, i) => values[i] !== key));
      from += keys.length;
    }
    client.close();
    return missing;
  }

  /** What contradicts that registers of this kind were linearizable, how many there are, and their reads and writes. */
  judge(ofStrong: boolean) {
    const some = this.#registers.filter((_, register) => isStrong(register) === ofStrong);
    return {
      wrong: some.map((all) => findContradiction(all, NONE)).filter((text) => text !== null),
      registers: some.length,
      count: some.reduce((sum, { length }) => sum + length, 0),
    };
  }
}

function isStrong(register: number): boolean {
  return register % 2 === 0;
}
