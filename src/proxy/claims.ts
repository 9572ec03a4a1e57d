// Claims on the proxy's keys. A claim is the right to store the answer for a key.
//
// A missing key is claimed with a lease, which makes equal requests wait. A value that has to be
// replaced is claimed by its digest. Both lapse when the key is deleted or its database flushed, so
// an answer that was under way then is not stored.
import type { Command } from "../server/command_runner.ts";
import { LEASE_MS, LEASE_RENEWAL_MS, LEASE_WAIT_MS } from "./proxy_limits.ts";
import type { Reply, StoreClient } from "./store_client.ts";

/**
 * The outcome of a claim. `busy` means that another request has the lease, and `failed` that the
 * store cannot serve the key.
 */
export type ClaimResult<Found> = { readonly found: Found } | "claimed" | "busy" | "failed";

/** Decodes a stored value. Returns null if the value must be replaced. */
export type Decoder<Found> = (value: Uint8Array<ArrayBuffer>) => Found | null;

/** The options that make SET succeed only while the claim holds. */
type Condition = readonly ["LEASE" | "IFDEQ", string];

const decoder = new TextDecoder();

/** The claims of one model call. End them with `store()` or `release()`. */
export class Claims {
  readonly #client: StoreClient;
  readonly #ttlMs: number;
  readonly #held = new Map<string, Condition>();
  #renewal: ReturnType<typeof setInterval> | undefined;

  /** With a `ttlMs` of 0, entries are stored without an explicit TTL. */
  constructor(client: StoreClient, ttlMs: number) {
    this.#client = client;
    this.#ttlMs = ttlMs;
  }

  has(key: string): boolean {
    return this.#held.has(key);
  }

  /** Claims each key that has no usable value, without waiting. */
  take<Found>(keys: readonly string[], decode: Decoder<Found>): Promise<ClaimResult<Found>[]> {
    return this.#take(keys, decode, 0);
  }

  /**
   * Claims the keys even if they have a value or a lease. Calls that are already running for them
   * can then no longer store their answers.
   */
  async seize(keys: readonly string[]): Promise<void> {
    const results = await this.take(keys, () => null);
    const busy = keys.filter((_, i) => results[i] === "busy");
    await this.#client.onPrimary(busy.map((key) => ["DEL", key]));
    await this.take(busy, () => null);
  }

  /**
   * Claims a key that has no usable value, waiting for another request's lease to end. Returns
   * `busy` once `signal` aborts.
   */
  async wait<Found>(
    key: string,
    decode: Decoder<Found>,
    signal: AbortSignal,
  ): Promise<ClaimResult<Found>> {
    while (!signal.aborted) {
      const [result] = await this.#take([key], decode, LEASE_WAIT_MS);
      if (result !== "busy") return result;
    }
    return "busy";
  }

  /** Asks the store whether the claim on this key still holds. */
  async isValid(key: string): Promise<boolean> {
    const condition = this.#held.get(key);
    if (condition === undefined) return false;
    const isLease = condition[0] === "LEASE";
    const command = isLease ? ["LEASE", key, condition[1], `${LEASE_MS}`] : ["DIGEST", key];
    const [reply] = await this.#client.onPrimary([command]);
    return isLease ? reply === 1 : textOf(reply) === condition[1];
  }

  /** Stores the values whose keys are claimed. Returns how many were stored. */
  async store(values: readonly (readonly [key: string, value: Uint8Array])[]): Promise<number> {
    const claimed = values.filter(([key]) => this.has(key));
    const ttl = this.#ttlMs === 0 ? [] : ["PX", `${this.#ttlMs}`];
    const replies = await this.#client.onPrimary(
      claimed.map(([key, value]) => ["SET", key, value, ...this.#held.get(key)!, ...ttl]),
    );
    const stored = claimed.filter((_, i) => replies[i] === "OK");
    for (const [key] of stored) this.#held.delete(key);
    return stored.length;
  }

  /** Ends the claims that are left. Each lease passes to a request that waits for it. */
  async release(): Promise<void> {
    const commands = this.#leaseCommands(0);
    this.#held.clear();
    clearInterval(this.#renewal);
    this.#renewal = undefined;
    await this.#client.onPrimary(commands);
  }

  async #take<Found>(
    keys: readonly string[],
    decode: Decoder<Found>,
    waitMs: number,
  ): Promise<ClaimResult<Found>[]> {
    const replies = await this.#client.onPrimary(
      keys.map((key) => ["GETLEASE", key, "LEASE", `${LEASE_MS}`, "WAIT", `${waitMs}`]),
    );
    const replaced: number[] = [];
    const results = replies.map((reply, i): ClaimResult<Found> => {
      if (!Array.isArray(reply)) return "failed";
      const [, value, token] = reply;
      if (token !== 0) return this.#hold(keys[i], ["LEASE", `${token}`]);
      if (!(value instanceof Uint8Array)) return "busy";
      const found = decode(value);
      if (found === null) replaced.push(i);
      return found === null ? "failed" : { found };
    });
    const digests = await this.#client.onPrimary(replaced.map((i) => ["DIGEST", keys[i]]));
    replaced.forEach((i, at) => {
      const digest = textOf(digests[at]);
      if (digest !== null) results[i] = this.#hold(keys[i], ["IFDEQ", digest]);
    });
    return results;
  }

  #hold(key: string, condition: Condition): "claimed" {
    this.#held.set(key, condition);
    this.#renewal ??= setInterval(
      () => void this.#client.onPrimary(this.#leaseCommands(LEASE_MS)),
      LEASE_RENEWAL_MS,
    );
    return "claimed";
  }

  #leaseCommands(lastsMs: number): Command[] {
    return [...this.#held].filter(([, [kind]]) => kind === "LEASE")
      .map(([key, [, token]]) => ["LEASE", key, token, `${lastsMs}`]);
  }
}

function textOf(reply: Reply): string | null {
  return reply instanceof Uint8Array ? decoder.decode(reply) : null;
}
