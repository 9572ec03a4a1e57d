// Commands with many elements, and a small cache in which to run them.
import { PAGE_BYTES } from "../../../src/store/layout.ts";
import type { Store } from "../../../src/store/store.ts";
import type { Reply } from "../clients/reply_parser.ts";
import { EngineClient } from "./engine_client.ts";
import { EnginePath } from "./engine_path.ts";

export const MIB = 2 ** 20;
export const BULK_COMMANDS: readonly string[] = ["RPUSH", "SADD", "ZADD", "HSET"];
const FILLER = "x".repeat(8000);

/** Returns the arguments of the command `name` for `count` elements, numbered from `from`. */
export function elements(name: string, from: number, count: number, bytes: number): string[] {
  return Array.from({ length: count }, (_, i) => {
    const element = String(from + i).padEnd(bytes, "_");
    if (name === "ZADD") return [String(Math.imul(from + i, 0x9e3779b1)), element];
    return name === "HSET" ? [String(from + i), element] : [element];
  }).flat();
}

export class SmallCache {
  readonly store: Store;
  readonly client: EngineClient;

  constructor(policy: string) {
    const flags = ["--maxmemory", "16mb", "--maxmemory-policy", policy];
    const { engine } = new EnginePath(null, flags, { hashKey: [1, 2] });
    this.store = engine.store;
    this.client = new EngineClient(engine);
  }

  /** Returns the last command's reply. */
  async run(...commands: readonly (readonly string[])[]): Promise<Reply> {
    return (await this.client.pipeline(commands)).at(-1)!;
  }

  /** Stores keys with a TTL until about `freeBytes` are left. */
  async fill(freeBytes: number): Promise<void> {
    const { account } = this.store;
    for (let i = 0; account.usedBytes + PAGE_BYTES + freeBytes <= account.limitBytes; i++) {
      await this.run(["SET", `filler:${i}`, FILLER, "EX", "1000"]);
    }
  }

  /** The size of the evicted keys of `fill()`. */
  get evictedBytes(): number {
    return this.store.totals().evicted * FILLER.length;
  }
}
