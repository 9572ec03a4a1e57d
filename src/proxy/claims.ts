// Claims on the proxy's keys. A claim is the right to store the answer for a key.
//
// A missing key is claimed with a lease, which makes equal requests wait. A value that has to be
// replaced is claimed by its digest. Both lapse when the key is deleted or its database flushed, so
// an answer that was under way then is not stored.
//
// A slow call may lose its lease to a retry; see call_watch.ts. It therefore also takes a backup
// claim: a lease on `<key>:<number>`, for which nobody waits. DELPREFIX and FLUSHALL end that lease
// too, so while it lasts the answer is not outdated, and the call may take its keys back.
//
// While an answer arrives slowly, the short-lived key `<key>:progress` shows that to the requests
// that wait for the lease.
import {
  BACKUP_CLAIMS_MAX,
  LEASE_MS,
  LEASE_RENEWAL_MS,
  LEASE_WAIT_MS,
  PROGRESS_MS,
} from "./proxy_limits.ts";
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
type Claim = readonly [key: string, condition: Condition];
type Value = readonly [key: string, value: Uint8Array];

/** The decoder of a request that replaces any value. */
export const REPLACE_ANY: Decoder<never> = () => null;

const decoder = new TextDecoder();

/** The claims of one model call. End them with `release()`. */
export class Claims {
  /** Whether another slow call for the same keys was running when the backup claim was taken. */
  hasRival = false;
  readonly #client: StoreClient;
  readonly #ttlMs: number;
  readonly #held = new Map<string, Condition>();
  #backup: Claim | null = null;
  #progressKeys: string[] = [];
  #renewal: ReturnType<typeof setInterval> | undefined;

  /** With a `ttlMs` of 0, entries are stored without an explicit TTL. */
  constructor(client: StoreClient, ttlMs: number) {
    this.#client = client;
    this.#ttlMs = ttlMs;
  }

  get keyCount(): number {
    return this.#held.size;
  }

  get hasBackup(): boolean {
    return this.#backup !== null;
  }

  /** Claims each key that has no usable value, without waiting. */
  take<Found>(keys: readonly string[], decode: Decoder<Found>): Promise<ClaimResult<Found>[]> {
    return this.#take(keys, decode, 0);
  }

  /** Like `take()`, but ends the leases of other calls. */
  async seize(keys: readonly string[], decode: Decoder<unknown>): Promise<void> {
    const results = await this.take(keys, decode);
    const busy = keys.filter((_, i) => results[i] === "busy");
    await this.#client.onPrimary(busy.map((key) => ["DEL", key]));
    await this.take(busy, decode);
  }

  /** Ends the leases of other calls, so that the next request for each key gets one. */
  async breakLeases(keys: readonly string[]): Promise<void> {
    const replies = await this.#client.onPrimary(keys.map((key) => ["EXISTS", key]));
    await this.#client.onPrimary(
      keys.filter((_, i) => replies[i] === 0).map((key) => ["DEL", key]),
    );
  }

  /** Like `take()`, but the lease ends at once. */
  async peek<Found>(key: string, decode: Decoder<Found>): Promise<ClaimResult<Found>> {
    const [reply] = await this.#client.onPrimary([["GETLEASE", key, "LEASE", "1"]]);
    if (!Array.isArray(reply)) return "failed";
    if (reply[2] !== 0) return "claimed";
    if (!(reply[1] instanceof Uint8Array)) return "busy";
    const found = decode(reply[1]);
    return found === null ? "failed" : { found };
  }

  /**
   * Claims a key that has no usable value, waiting for another request's lease to end. Returns
   * `busy` once `isOver()`, which is checked every LEASE_WAIT_MS.
   */
  async wait<Found>(
    key: string,
    decode: Decoder<Found>,
    isOver: () => boolean,
  ): Promise<ClaimResult<Found>> {
    while (!isOver()) {
      const [result] = await this.#take([key], decode, LEASE_WAIT_MS);
      if (result !== "busy") return result;
    }
    return "busy";
  }

  /** Takes a backup claim for a call of these keys, unless all are in use or its claims have lapsed. */
  async takeBackup([first]: readonly string[]): Promise<void> {
    if (this.hasBackup || first === undefined) return;
    for (let number = 1; number <= BACKUP_CLAIMS_MAX; number++) {
      const key = `${first}:${number}`;
      const [reply] = await this.#client.onPrimary([["GETLEASE", key, "LEASE", `${LEASE_MS}`]]);
      if (!Array.isArray(reply)) return;
      this.hasRival ||= reply[2] === 0;
      if (reply[2] === 0) continue;
      const backup: Claim = [key, ["LEASE", `${reply[2]}`]], [held] = this.#held;
      if (held !== undefined && !await this.#holds(held)) {
        await this.#setLeases([backup], 0);
        return await this.renew();
      }
      this.#backup = backup;
      return this.#startRenewing();
    }
  }

  /** Asks the store whether the claim on this key still holds. */
  async isValid(key: string): Promise<boolean> {
    const condition = this.#held.get(key);
    return condition !== undefined && await this.#holds([key, condition]);
  }

  async isBackupValid(): Promise<boolean> {
    return this.#backup !== null && await this.#holds(this.#backup);
  }

  /**
   * Stores the values whose keys are claimed. With a backup claim it also stores those for which
   * `decode` finds no usable value. Returns how many were stored.
   */
  async store(values: readonly Value[], decode: Decoder<unknown>): Promise<number> {
    const lapsed: Value[] = [], count = await this.#set(values, lapsed);
    if (lapsed.length === 0 || !await this.isBackupValid()) return count;
    await this.seize(lapsed.map(([key]) => key), decode);
    // In this order, a DELPREFIX ends either the backup claim or the new ones.
    return count + (await this.isBackupValid() ? await this.#set(lapsed, []) : 0);
  }

  async announceProgress(): Promise<void> {
    const keys = this.#progressKeys = Array.from(this.#held.keys(), progressKey);
    await this.#client.onPrimary(keys.map((key) => ["SET", key, "", "PX", `${2 * PROGRESS_MS}`]));
  }

  /** Whether the call that has claimed the first key has just announced progress. */
  async seesProgress(keys: readonly string[]): Promise<boolean> {
    const commands = keys.slice(0, 1).map((key) => ["EXISTS", progressKey(key)]);
    return (await this.#client.onPrimary(commands))[0] === 1;
  }

  /** Extends the leases, and forgets those that have lapsed. A timer does that regularly. */
  renew(): Promise<void> {
    return this.#setLeases(this.#all(), LEASE_MS);
  }

  /** Ends the claims except the backup. Each lease passes to a request that waits for it. */
  releaseKeys(): Promise<void> {
    const claims = [...this.#held];
    this.#held.clear();
    return this.#end(claims);
  }

  release(): Promise<void> {
    const claims = this.#all();
    this.#held.clear();
    this.#backup = null;
    clearInterval(this.#renewal);
    this.#renewal = undefined;
    return this.#end(claims);
  }

  async #end(claims: readonly Claim[]): Promise<void> {
    const keys = this.#progressKeys.splice(0);
    if (keys.length > 0) await this.#client.onPrimary(keys.map((key) => ["DEL", key]));
    await this.#setLeases(claims, 0);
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
    if (replaced.length === 0) return results;
    // The old value may expire or be evicted at any time, which must not cost the new one.
    await this.takeBackup([keys[replaced[0]]]);
    const digests = await this.#client.onPrimary(replaced.map((i) => ["DIGEST", keys[i]]));
    for (const [at, i] of replaced.entries()) {
      const digest = textOf(digests[at]);
      if (digest !== null) results[i] = this.#hold(keys[i], ["IFDEQ", digest]);
      else if (digests[at] === null) [results[i]] = await this.#take([keys[i]], decode, waitMs);
    }
    return results;
  }

  /** Returns how many values were stored, and adds those without a valid claim to `lapsed`. */
  async #set(values: readonly Value[], lapsed: Value[]): Promise<number> {
    const claimed: Value[] = [], ttl = this.#ttlMs === 0 ? [] : ["PX", `${this.#ttlMs}`];
    for (const value of values) (this.#held.has(value[0]) ? claimed : lapsed).push(value);
    const replies = await this.#client.onPrimary(
      claimed.map(([key, value]) => ["SET", key, value, ...this.#held.get(key)!, ...ttl]),
    );
    claimed.forEach((value, i) => {
      if (replies[i] !== undefined) this.#held.delete(value[0]);
      if (replies[i] === null) lapsed.push(value);
    });
    return replies.filter((reply) => reply === "OK").length;
  }

  async #holds([key, [kind, proof]]: Claim): Promise<boolean> {
    const command = kind === "LEASE" ? ["LEASE", key, proof, `${LEASE_MS}`] : ["DIGEST", key];
    const [reply] = await this.#client.onPrimary([command]);
    return kind === "LEASE" ? reply === 1 : textOf(reply) === proof;
  }

  #hold(key: string, condition: Condition): "claimed" {
    this.#held.set(key, condition);
    this.#startRenewing();
    return "claimed";
  }

  #startRenewing(): void {
    this.#renewal ??= setInterval(() => void this.renew(), LEASE_RENEWAL_MS);
  }

  #all(): Claim[] {
    return this.#backup === null ? [...this.#held] : [...this.#held, this.#backup];
  }

  /** Sets the duration of the leases among these claims, and forgets those that have lapsed. */
  async #setLeases(claims: readonly Claim[], lastsMs: number): Promise<void> {
    const leases = claims.filter(([, [kind]]) => kind === "LEASE");
    const replies = await this.#client.onPrimary(
      leases.map(([key, [, token]]) => ["LEASE", key, token, `${lastsMs}`]),
    );
    leases.forEach((claim, i) => {
      if (replies[i] !== 0) return;
      if (claim === this.#backup) this.#backup = null;
      else if (this.#held.get(claim[0]) === claim[1]) this.#held.delete(claim[0]);
    });
  }
}

function progressKey(key: string): string {
  return `${key}:progress`;
}

function textOf(reply: Reply): string | null {
  return reply instanceof Uint8Array ? decoder.decode(reply) : null;
}
