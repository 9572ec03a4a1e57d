// An engine with a WAL and a disk cache in memory, whose disk thread runs when the test says so.
import assert from "node:assert/strict";
import type { DemoterOptions } from "../../../src/disk_cache/demoter.ts";
import { plain } from "../../support/clients/reply_parser.ts";
import { DiskMover } from "../../support/engine/disk_mover.ts";
import { EngineClient } from "../../support/engine/engine_client.ts";
import { ReplayedPath } from "../../support/engine/replayed_path.ts";
import { checkInvariants } from "../../support/store/store_invariants.ts";

export const MIB = 2 ** 20;
export const valueOf = (name: string | number, length = 8000) => "".padEnd(length, `${name};`);

export class Server extends ReplayedPath {
  readonly store = this.path.engine.store;
  readonly file = this.path.cacheFile!;
  readonly client = this.connect();
  readonly mover: DiskMover;

  constructor(flags = "", options: Partial<DemoterOptions> = {}) {
    super(`--maxmemory 16mb --disk-cache 64mb ${flags}`.trim().split(" "), 2 ** 24);
    this.mover = new DiskMover(this, options);
  }

  connect(): EngineClient {
    return new EngineClient(this.path.engine, () => this.write());
  }

  async ask(...words: string[]): Promise<unknown> {
    const reply = plain(await this.client.command(...words));
    this.write();
    return reply;
  }

  async putOnDisk(keys: readonly string[], length?: number): Promise<void> {
    for (const key of keys) {
      await this.ask("SET", key, valueOf(key, length));
      if (this.store.account.usedBytes > 8 * MIB) await this.mover.moveAll();
    }
    await this.mover.moveAll();
  }

  /** Writes values while the disk thread and the sweep run as they would by themselves. */
  async fill(prefix: string, count: number, length?: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      assert.equal(await this.ask("SET", `${prefix}${i}`, valueOf(i, length)), "+OK");
      await this.settle();
    }
  }

  /** Runs the disk thread and the sweep until they have nothing to do. */
  async settle(): Promise<void> {
    await this.mover.repeat(() => this.mover.step() === 0);
  }

  /** Reads each key twice, which brings its value back into memory. */
  async promote(...keys: string[]): Promise<void> {
    for (const key of keys) for (let i = 0; i < 2; i++) await this.ask("GET", key);
    await this.path.engine.services.yieldToClients();
  }

  /** Returns how many keys have the value from `putOnDisk()`. All others must be missing. */
  async countIntact(keys: readonly string[], length?: number): Promise<number> {
    const values = await this.ask("MGET", ...keys) as (string | null)[];
    values.forEach((value, i) =>
      assert.ok(value === null || value === valueOf(keys[i], length), keys[i])
    );
    return values.filter((value) => value !== null).length;
  }

  /** Nothing has leaked, and the WAL restores the same keys. */
  async check(checksStore = false): Promise<void> {
    await this.path.engine.services.yieldToClients();
    this.write();
    assert.equal(this.replayed(1), this.state);
    assert.equal(this.store.totals().clientValueBytes, 0);
    assert.equal(this.store.totals().pinnedBlocks, 0);
    assert.equal(this.store.disk.transitUnits, 0);
    if (checksStore) checkInvariants(this.store);
  }
}

export function test(name: string, fn: () => Promise<void>): void {
  Deno.test({ name, fn, sanitizeOps: false, sanitizeResources: false });
}

export const names = (count: number) => Array.from({ length: count }, (_, i) => `k${i}`);

/** Writes `mib` MiB to the ring, under the same few keys or, with a `prefix`, under new ones. */
export async function advance(server: Server, mib: number, prefix = ""): Promise<void> {
  for (let i = 0; i < mib * 4; i++) {
    await server.putOnDisk(names(8).map((key) => `${prefix && prefix + i}:${key}`), 32_768);
  }
}
