// Decides when a pass of `row_packer.ts` is worth its scans, and runs it step by step.
import * as L from "../layout.ts";
import type { Shard } from "../shard.ts";
import { RowPacker } from "./row_packer.ts";
import type { Steps } from "./row_scan.ts";

/** A pass needs this fraction of the limit in new hashes that are unpacked or on a host. */
const UNPACKED_FRACTION_MIN = 1 / 128;
/** After a pass, the store must grow by this fraction. It doubles after each pass that gained little. */
const GROWTH_FRACTION_MIN = 1 / 32;
const GROWTH_FRACTION_MAX = 1 / 4;

/** The part of the store that a pass uses. */
interface PackedStore {
  readonly shards: readonly Shard[];
  enterWrite(shard: Shard): void;
  leaveWrite(shard: Shard): void;
  readonly compactor: { compactBriefly(shard: Shard): boolean };
}

export class PackingSchedule {
  /** The shard of the next step, or null if no pass is running. */
  shard: Shard | null = null;
  #packer: RowPacker | null = null;
  #pass: Steps | null = null;
  /** The shards' UNPACKED_BYTES and the memory of the schemas when the last pass began. */
  #unpackedBytes = 0;
  #schemaBytes = 0;
  #growthFraction = GROWTH_FRACTION_MIN;
  #dueAboveBytes = 0;

  constructor(readonly store: PackedStore) {}

  /**
   * Begins a pass if the keys take more than `limitBytes`, and it may help. `isLast` says that keys
   * are evicted next, so the pass cannot wait for more growth.
   */
  beginIfDue(limitBytes: number, isLast: boolean = false): void {
    const { account, schemas } = this.store.shards[0];
    if (account.usedBytes < this.#dueAboveBytes / 2) this.#dueAboveBytes = 0;
    if (this.shard !== null || account.usedBytes <= limitBytes || !schemas.isOn) return;
    if (this.#sum(L.UNPACKED_BYTES) - this.#unpackedBytes < limitBytes * UNPACKED_FRACTION_MIN) {
      return;
    }
    if (isLast || this.#liveBytes > Math.max(limitBytes, this.#dueAboveBytes)) this.begin();
  }

  begin(): void {
    this.#unpackedBytes = this.#sum(L.UNPACKED_BYTES);
    this.#schemaBytes = this.store.shards[0].schemas.usedBytes;
    this.#packer = new RowPacker(this.store.shards);
    this.#pass = this.#packer.steps();
    this.shard = this.#pass.next().value!;
  }

  cancel(): void {
    this.#packer = null;
    this.#pass = null;
    this.shard = null;
  }

  /** Does one step of the running pass. Takes the write lock of `shard`, unless the caller holds it. */
  step(): void {
    const { store } = this;
    const shard = this.shard!;
    const { scan } = this.#packer!;
    const { freedBytes } = scan;
    shard.account.postponeEviction();
    store.enterWrite(shard);
    this.shard = this.#pass!.next().value ?? null;
    store.leaveWrite(shard);
    // The rows leave free slots all over their old pages.
    if (scan.freedBytes > freedBytes) store.compactor.compactBriefly(shard);
    if (this.shard === null) this.#end();
  }

  /** Like `beginIfDue()`, but also runs the pass, and may block. Returns whether there was one. */
  packIfDue(limitBytes: number, isLast: boolean = false): boolean {
    this.beginIfDue(limitBytes, isLast);
    const isDue = this.shard !== null;
    while (this.shard !== null) this.step();
    return isDue;
  }

  #end(): void {
    const liveBytes = this.#liveBytes;
    const schemaGrowth = this.store.shards[0].schemas.usedBytes - this.#schemaBytes;
    const gainedBytes = this.#packer!.scan.freedBytes - schemaGrowth;
    this.cancel();
    this.#growthFraction = gainedBytes > liveBytes * UNPACKED_FRACTION_MIN
      ? GROWTH_FRACTION_MIN
      : Math.min(GROWTH_FRACTION_MAX, 2 * this.#growthFraction);
    this.#dueAboveBytes = liveBytes * (1 + this.#growthFraction);
  }

  get #liveBytes(): number {
    const { shards } = this.store;
    return shards.reduce(
      (bytes, { words }) => bytes - words[L.FREE_SLOT_UNITS] * 8,
      shards[0].account.usedBytes,
    );
  }

  #sum(count: number): number {
    return this.store.shards.reduce((sum, { counts }) => sum + counts[count], 0);
  }
}
