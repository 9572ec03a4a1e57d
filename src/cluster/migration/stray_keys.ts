// Finds and reports stray keys: keys in slots that the shard group neither owns nor is importing.
//
// No other group has a copy of them, so they are deleted only on an operator's request.
import { rangesOf, rangesText, type SlotRange, SLOTS, slotsOf } from "../../bytes/slots.ts";
import type { Clock } from "../../clock.ts";
import { counted } from "../../config/counted.ts";
import type { SlotRoutes } from "../../process/slot_routes.ts";
import { type LockQueue, record, type Store } from "../../store/store.ts";
import { visitSlotKeys } from "./slot_keys.ts";
import type { SlotTable } from "./slot_table.ts";

/**
 * Stray keys can expire or be flushed, so they are recounted. The interval is at least this long,
 * and at least RECOUNT_FACTOR times the scan's duration, which is 5 % of a core.
 */
const RECOUNT_MS_MIN = 2000;
const RECOUNT_FACTOR = 20;
/** The most slot ranges that a warning lists. */
const RANGES_LISTED_MAX = 10;

export interface StrayKeyOptions {
  readonly store: Store;
  readonly locks: LockQueue;
  readonly clock: Clock;
  readonly slotRoutes: SlotRoutes;
  serverLog(level: "info" | "warning", text: string): void;
}

export class StrayKeys {
  readonly #options: StrayKeyOptions;
  #slotTable: SlotTable;
  /** The results of the last scan: the number of keys, and 1 for each slot that has some. */
  #count = 0;
  #slots = new Uint8Array(SLOTS);
  #scanAtMs = 0;
  #lastScan: Promise<unknown> = Promise.resolve();
  #hasReportedBlockedImport = false;

  constructor(options: StrayKeyOptions, slotTable: SlotTable) {
    this.#options = options;
    this.#slotTable = slotTable;
  }

  /** Switches to the slot table of a store that is being reloaded. Aborts a running scan. */
  reset(slotTable: SlotTable): void {
    this.#slotTable = slotTable;
    this.scanSoon();
  }

  scanSoon(): void {
    this.#scanAtMs = 0;
  }

  /** Starts a scan if one is due. Call only while the store is consistent with the slot table. */
  tick(): void {
    if (performance.now() >= this.#scanAtMs) void this.#scan();
  }

  /** Whether a complete scan finds no stray key in these slots. Logs a warning if it finds some. */
  async areAbsentFrom(slots: readonly SlotRange[]): Promise<boolean> {
    const isBlocked = () => slotsOf(slots).some((slot) => this.#slots[slot] !== 0);
    // The source retries often, so skip the scan if stray keys are known. `tick()` recounts them.
    if (!isBlocked() && !await this.#scan()) return false;
    if (!isBlocked()) return true;
    if (!this.#hasReportedBlockedImport) {
      this.#hasReportedBlockedImport = true;
      const text = `cannot import slots ${listed(slots)} until their stray keys are dropped`;
      this.#options.serverLog("warning", text);
    }
    return false;
  }

  /** Scans after any running scan. Resolves to false if the store was reloaded meanwhile. */
  #scan(): Promise<boolean> {
    const slotTable = this.#slotTable;
    this.#scanAtMs = Infinity;
    const scan = this.#lastScan.then(async () => {
      const startMs = performance.now(), slots = new Uint8Array(SLOTS);
      const count = slotTable.ownsAll ? 0 : await this.#countInto(slots, slotTable);
      if (slotTable !== this.#slotTable) return false;
      this.#publish(count, slots);
      if (count > 0) {
        const waitMs = Math.max(RECOUNT_MS_MIN, (performance.now() - startMs) * RECOUNT_FACTOR);
        this.#scanAtMs = Math.min(this.#scanAtMs, performance.now() + waitMs);
      }
      return true;
    });
    return this.#lastScan = scan;
  }

  async #countInto(slots: Uint8Array, slotTable: SlotTable): Promise<number> {
    const { store, locks, clock } = this.#options;
    let count = 0;
    const isSelected = (slot: number) => slotTable.isForeign(slot);
    const mayContinue = () => slotTable === this.#slotTable;
    await visitSlotKeys({ store, locks, isSelected, mayContinue }, (shard, ref, slot) => {
      if (record.isExpired(shard, ref, clock.nowMs())) return;
      slots[slot] = 1;
      count++;
    });
    return count;
  }

  #publish(count: number, slots: Uint8Array<ArrayBuffer>): void {
    const { slotRoutes, serverLog } = this.#options, before = this.#count;
    this.#count = count;
    this.#slots = slots;
    slotRoutes.setStrayKeys(count, slots);
    if (count > before) {
      serverLog(
        "warning",
        `found ${counted(count, "stray key")} in slots that this shard group does not own ` +
          `(${listed(rangesOf((slot) => slots[slot] !== 0))}): clients cannot reach them. Save ` +
          "them with `mayfly export --stray-keys`, then run `mayfly cluster drop-stray-keys`",
      );
    } else if (count === 0 && before > 0) {
      this.#hasReportedBlockedImport = false;
      serverLog("info", "no stray keys remain");
    }
  }
}

function listed(ranges: readonly SlotRange[]): string {
  const more = ranges.length > RANGES_LISTED_MAX ? " ..." : "";
  return rangesText(ranges.slice(0, RANGES_LISTED_MAX)) + more;
}
