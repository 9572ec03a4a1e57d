// An engine with little memory, and the means to fill it.
import type { Settings } from "../../../src/config/settings.ts";
import { plain } from "../clients/resp_client.ts";
import { EngineClient } from "./engine_client.ts";
import { EnginePath } from "./engine_path.ts";

export const TTL = ["EX", "3600"];
export const OOM = "OOM command not allowed when used memory > 'maxmemory'.";
export const REMEDIES = / --maxmemory, .* evict=yes.* --maxmemory-policy allkeys-lru if all keys/;

export type KeyName = (n: number) => string;

export function named(prefix: string): KeyName {
  return (n) => `${prefix}:${n}`;
}

export const proxyEntry: KeyName = (n) => `proxy:small:${n.toString(16).padStart(64, "0")}`;

/** A cache of 4 MiB, unless the flags say otherwise. */
export class SmallCache {
  readonly path: EnginePath;
  readonly client: EngineClient;

  constructor(...flags: string[]) {
    this.path = new EnginePath(null, ["--maxmemory", "4mb", ...flags], { hasIndexMemory: true });
    this.client = new EngineClient(this.path.engine);
    // A server's background work first counts the keys by its rules.
    for (const shard of this.path.engine.store.shards) this.path.engine.makeRoomAhead(shard);
  }

  async ask(...words: string[]): Promise<unknown> {
    return plain(await this.client.command(...words));
  }

  /** Sets `count` keys, and returns the errors. */
  async fill(
    key: KeyName,
    count: number,
    bytes: number,
    options: string[] = [],
  ): Promise<string[]> {
    const value = "x".repeat(bytes);
    const errors: string[] = [];
    for (let n = 0; n < count; n += 100) {
      const length = Math.min(100, count - n);
      const calls = Array.from({ length }, (_, i) => ["SET", key(n + i), value, ...options]);
      const replies = (await this.client.pipeline(calls)).map((reply) => String(plain(reply)));
      errors.push(...replies.filter((reply) => reply !== "+OK"));
    }
    return errors;
  }

  count(key: KeyName, count: number): Promise<unknown> {
    return this.ask("EXISTS", ...Array.from({ length: count }, (_, n) => key(n)));
  }

  get settings(): Settings {
    return this.path.engine.services.settings;
  }

  get evicted(): number {
    return this.path.engine.store.totals().evicted;
  }
}
