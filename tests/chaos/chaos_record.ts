// Clients that read and write a cluster's keys during faults, and the checks of what they saw.
import type { Reply } from "../../src/cli/client/connection.ts";
import { ChaosClient, type Outcome, pause, REFUSED } from "./chaos_client.ts";
import { findContradiction, type Operation } from "./register_history.ts";

/**
 * Half of the registers are read only at STRONG, and the others at any level that shows the newest
 * value.
 */
const REGISTERS = 6;
const CLIENTS = 8;
/** Keys are spread over this many hash tags, and so over all shard groups. */
const TAGS = 12;
const LOOK_MS = 5;
const PROBE_MS = 200;
const PROBE_TIMEOUT_MS = 1000;
const RECOVERY_MS_MAX = 60_000;
const PATIENCE_MS = 2000;
/**
 * The timeout of every second client, long enough to still be waiting when a suspended node
 * resumes.
 */
export const LONG_PATIENCE_MS = 20_000;
/** The more writes are in flight when a node fails, the more likely a loss is detected. */
const KEPT_AT_ONCE = 4;
const KEYS_PER_LOOK = 500;
const PASSING_MS = 300;
/** How many of the most recently expired keys are checked again. */
const EXPIRED_MAX = 100;
const NONE = "none";
/** ALL is rarer: it waits for a replica that has just died. */
const LEVELS = ["QUORUM", "QUORUM", "QUORUM", "STRONG", "STRONG", "STRONG", "ALL"] as const;

const below = (count: number) => Math.floor(Math.random() * count);
const tagOf = (number: number) => `{${number % TAGS}}`;
export const HASH_TAGS: readonly string[] = Array.from({ length: TAGS }, (_, i) => tagOf(i));
const at = (level: string) => ["CLIENT", "CONSISTENCY", "NEXT", level];

export class ChaosRecord {
  readonly #registers: Operation[][] = Array.from({ length: REGISTERS }, () => []);
  /** Acknowledged keys, which must exist at the end. */
  readonly kept: string[] = [];
  /** Keys that were seen to expire, and those that came back. */
  readonly #expired: string[] = [];
  expiredCount = 0;
  readonly returned: string[] = [];
  /** The times of acknowledged writes, for each hash tag's probing client. */
  readonly #acknowledgedMs: number[][] = Array.from({ length: TAGS }, () => []);
  #isOver = false;

  /** `restMs` is each client's pause between two commands. */
  constructor(readonly ports: readonly number[], readonly restMs: number) {}

  /** Resolves after `end()`, once all clients are done. */
  async run(): Promise<void> {
    const probes = this.#acknowledgedMs.map((times, i) => this.#probe(tagOf(i), times));
    const clients = Array.from({ length: CLIENTS }, async (_, id) => {
      const client = new ChaosClient(this.ports, id % 2 === 0 ? PATIENCE_MS : LONG_PATIENCE_MS);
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
    });
    await Promise.all([...probes, ...clients]);
  }

  /** Measures the availability of one slot, as a client that retries at once. */
  async #probe(tag: string, times: number[]): Promise<void> {
    const client = new ChaosClient(this.ports, PROBE_TIMEOUT_MS);
    while (!this.#isOver) {
      if (!isAcknowledged(await client.ask(tag, ["SET", `${tag}probe`, ""]))) continue;
      times.push(performance.now());
      await pause(PROBE_MS);
    }
    client.close();
  }

  end(): void {
    this.#isOver = true;
  }

  async #keep(client: ChaosClient, name: string): Promise<void> {
    const tag = tagOf(below(TAGS));
    const keys = Array.from({ length: KEPT_AT_ONCE }, (_, i) => `${tag}kept:${name}.${i}`);
    const outcome = await client.ask(tag, ...keys.map((key) => ["SET", key, key]));
    if (isAcknowledged(outcome)) this.kept.push(...keys);
  }

  async #write(client: ChaosClient, value: string): Promise<void> {
    const register = below(REGISTERS), beganMs = performance.now();
    const outcome = await client.ask(
      tagOf(register),
      at(LEVELS[below(LEVELS.length)]!),
      ["SET", `${tagOf(register)}register`, value],
    );
    if (outcome === REFUSED) return;
    const endedMs = isAcknowledged(outcome) ? performance.now() : Infinity;
    this.#registers[register]!.push({ isWrite: true, value, beganMs, endedMs });
  }

  async #read(client: ChaosClient): Promise<void> {
    const register = below(REGISTERS), beganMs = performance.now();
    const level = isStrong(register) ? "STRONG" : LEVELS[below(LEVELS.length)]!;
    const outcome = await client.ask(tagOf(register), at(level), [
      "GET",
      `${tagOf(register)}register`,
    ]);
    if (typeof outcome === "symbol") return;
    const value = String(outcome.value ?? NONE), endedMs = performance.now();
    this.#registers[register]!.push({ isWrite: false, value, beganMs, endedMs });
  }

  /**
   * Writes a key with a short TTL and polls until it expires. Sometimes checks that an older one
   * has not come back.
   */
  async #pass(client: ChaosClient, name: string, passing: { key: string }): Promise<void> {
    const key = `${tagOf(below(TAGS))}passing:${name}`, expired = this.#expired;
    if (passing.key === "") {
      const outcome = await client.ask(key, ["SET", key, key, "PX", `${PASSING_MS}`]);
      if (isAcknowledged(outcome)) passing.key = key;
      return;
    }
    const isNew = expired.length === 0 || below(2) === 0;
    const looked = isNew ? passing.key : expired[below(expired.length)]!;
    const outcome = await client.ask(looked, at("STRONG"), ["GET", looked]);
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

  /** Returns the start and end of the longest wait for a write that ended after `sinceMs`. */
  longestGap(sinceMs: number): readonly [fromMs: number, toMs: number] {
    return this.#acknowledgedMs.flatMap((times) =>
      times.flatMap((toMs, i) =>
        toMs > sinceMs ? [[Math.max(sinceMs, times[i - 1] + PROBE_MS), toMs] as const] : []
      )
    ).reduce((a, b) => a[1] - a[0] >= b[1] - b[0] ? a : b);
  }

  /** Waits until every slot has accepted another write. */
  async untilWritten(): Promise<void> {
    const startMs = performance.now();
    while (!this.#acknowledgedMs.every((times) => (times.at(-1) ?? 0) > startMs)) {
      if (performance.now() > startMs + RECOVERY_MS_MAX) {
        throw new Error("no write was acknowledged for a minute");
      }
      await pause(LOOK_MS);
    }
  }

  /** Acknowledged keys that the cluster does not have. */
  async missing(): Promise<string[]> {
    const client = new ChaosClient(this.ports, LONG_PATIENCE_MS), missing: string[] = [];
    for (const [tag, all] of Map.groupBy(this.kept, (key) => key.slice(0, key.indexOf("}") + 1))) {
      for (let from = 0; from < all.length;) {
        const keys = all.slice(from, from + KEYS_PER_LOOK);
        const outcome = await client.ask(tag, ["MGET", ...keys]);
        if (typeof outcome === "symbol") continue;
        const values = outcome.value as readonly Reply[];
        missing.push(...keys.filter((key, i) => values[i] !== key));
        from += keys.length;
      }
    }
    client.close();
    return missing;
  }

  /**
   * Checks the registers of one kind for linearizability. Returns the violations, and the numbers
   * of registers, reads and writes.
   */
  judge(ofStrong: boolean) {
    const some = this.#registers.filter((_, register) => isStrong(register) === ofStrong);
    return {
      wrong: some.map((all) => findContradiction(all, NONE)).filter((text) => text !== null),
      registers: some.length,
      count: some.reduce((sum, { length }) => sum + length, 0),
    };
  }
}

function isAcknowledged(outcome: Outcome): boolean {
  return typeof outcome !== "symbol";
}

function isStrong(register: number): boolean {
  return register % 2 === 0;
}
