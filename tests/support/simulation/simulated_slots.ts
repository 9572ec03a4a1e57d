// Simulated shard groups that migrate slots, with one key per slot.
//
// The primaries run the real migration code. A group's log accepts its primary's records in order,
// and a deposed primary finds out when it is rejected. A key's value is the number of its last
// write.
import assert from "node:assert/strict";
import { slotsOf } from "../../../src/bytes/slots.ts";
import {
  OutgoingMigration,
  type SlotCopy,
} from "../../../src/cluster/migration/outgoing_migration.ts";
import {
  SLOT_OFFERED,
  SLOT_OWNED,
  type SlotMove,
  type SlotRecord,
  SlotTable,
} from "../../../src/cluster/migration/slot_table.ts";
import type {
  MigrationRequest,
  MigrationResponse,
} from "../../../src/cluster/migration/migration_messages.ts";
import { IncomingMigration } from "../../../src/cluster/migration/incoming_migration.ts";
import { SimulatedTime } from "./simulated_time.ts";
import type { Random } from "../store/store_access.ts";

const APPEND_MS = 15;
const MESSAGE_MS = 5;
const ANSWER_MS_MAX = 500;
const LATE_MS = 5000;

type Values = ReadonlyMap<number, number | null>;
type Entry = { readonly values: Values } | { readonly record: SlotRecord };

/** What clients know of a slot's key. */
interface Known {
  /** The last acknowledged write, and the deletions since. */
  acknowledged: number;
  removals: number[];
}

export class SimulatedSlots {
  readonly time = new SimulatedTime();
  readonly groups: SlotGroup[];
  readonly known: Known[];
  /** The percentages of messages that are lost, and that are duplicated late. */
  lost = 0;
  late = 0;
  #writes = 0;

  constructor(readonly random: Random, groupCount: number, readonly slotCount: number) {
    this.known = Array.from({ length: slotCount }, () => ({ acknowledged: 0, removals: [0] }));
    this.groups = Array.from({ length: groupCount }, (_, i) => new SlotGroup(this, i + 1));
  }

  /** Returns the only primary that serves the slot, or null. */
  serving(slot: number): SlotNode | null {
    const serving = this.groups.map(({ primary }) => primary).filter((node) => node.serves(slot));
    assert.ok(serving.length <= 1, `slot ${slot} is served by ${serving.length} groups`);
    return serving[0] ?? null;
  }

  /** A client writes the slot's key, or removes it. */
  write(slot: number, isRemoval: boolean): void {
    const node = this.serving(slot), known = this.known[slot]!;
    if (node === null) return;
    const write = ++this.#writes;
    if (isRemoval) known.removals.push(write);
    void node.change(new Map([[slot, isRemoval ? null : write]])).then((isAccepted) => {
      if (isAccepted) known.acknowledged = Math.max(known.acknowledged, write);
    });
  }

  /** A client removes all keys of a group. */
  flush(group: SlotGroup): void {
    const { primary } = group;
    for (let slot = 0; slot < this.slotCount; slot++) {
      if (primary.serves(slot)) this.write(slot, true);
    }
    primary.lose();
  }

  /** Simulates a read, which must never be older than an acknowledged write. */
  read(slot: number): void {
    const node = this.serving(slot);
    if (node === null) return;
    const { acknowledged, removals } = this.known[slot]!, value = node.values.get(slot);
    const isRight = value === undefined
      ? removals.some((write) => write >= acknowledged)
      : value >= acknowledged;
    assert.ok(
      isRight,
      `slot ${slot} has ${value} in group ${node.group.number}, not ${acknowledged}`,
    );
  }
}

export class SlotGroup {
  readonly log: Entry[] = [];
  primary: SlotNode;
  #former: SlotNode | null = null;

  constructor(readonly all: SimulatedSlots, readonly number: number) {
    this.primary = new SlotNode(this);
  }

  /** Fails over to a node with the log's state. The old primary crashes, or finds out later. */
  replace(isGone: boolean): void {
    this.primary.hasEnded = isGone;
    this.#former = isGone ? null : this.primary;
    this.primary = new SlotNode(this);
  }

  /**
   * The receiver of a message for the primary. Sometimes that is a deposed one that does not know
   * yet.
   */
  get answering(): SlotNode {
    return this.#former !== null && this.all.random.below(3) === 0 ? this.#former : this.primary;
  }
}

export class SlotNode {
  readonly values = new Map<number, number>();
  readonly slotTable: SlotTable;
  readonly incoming: IncomingMigration;
  readonly outgoing: OutgoingMigration;
  hasEnded = false;
  #isPrimary = true;
  #held = new Set<number>();
  #taken = new Set<number>();
  #lastAppendMs = 0;
  readonly #imports = new Set<{ slots: SlotMove["slots"]; isValid: boolean }>();
  readonly #copies = new Set<{ changed: Set<number>; isBroken: boolean }>();

  constructor(readonly group: SlotGroup) {
    const { all, number, log } = group, { random } = all;
    this.slotTable = new SlotTable(number === 1);
    for (const entry of log) {
      if ("record" in entry) this.slotTable.apply(entry.record);
      else this.#store(entry.values);
    }
    const shared = {
      slotTable: this.slotTable,
      isPrimary: () => this.#isPrimary,
      log: (record: SlotRecord) => {
        // A flush from here on follows the `take`, and the model flushes only served slots.
        for (const each of record.step === "take" ? this.#imports : []) {
          if (each.slots[0]![0] === record.slots[0]![0]) this.#imports.delete(each);
        }
        return this.#append({ record });
      },
      remove: async (slots: SlotMove["slots"]) => {
        await this.#removeStrangers(new Set(slotsOf(slots)));
      },
    };
    this.incoming = new IncomingMigration({
      ...shared,
      areEmpty: (slots) => Promise.resolve(!slotsOf(slots).some((slot) => this.values.has(slot))),
      nowMs: () => all.time.nowMs,
      open: ({ slots }) => {
        const current = { slots, isValid: true };
        this.#imports.add(current);
        return {
          put: (bytes) => {
            const [slot, value] = JSON.parse(new TextDecoder().decode(bytes));
            void this.change(new Map([[slot, value]]));
            return Promise.resolve();
          },
          isValid: () => current.isValid,
          close: () => void this.#imports.delete(current),
        };
      },
    });
    this.outgoing = new OutgoingMigration({
      ...shared,
      group: number,
      ask: (to, request) => this.#ask(to, request),
      oldestMs: () => 0,
      clockMs: () => 0,
      bytesPerSlot: () => Infinity,
      offerTables: () => Promise.resolve(true),
      copy: (slots) => this.#copy(new Set(slotsOf(slots))),
      hold: (slots) => {
        this.#held = new Set(slotsOf(slots));
        return this.#append({ values: new Map() });
      },
      release: (taken) => {
        this.#held.clear();
        this.#taken = new Set(taken === null ? [] : slotsOf(taken.slots));
      },
      randomId: () => String(random.below(2 ** 31)),
      pause: (ms) => this.#after(ms),
    });
    void this.incoming.ready.then(() => this.outgoing.run());
    void this.#expireImports();
  }

  async #expireImports(): Promise<void> {
    for (; this.group.primary === this; await this.#after(1000)) this.incoming.expire();
  }

  serves(slot: number): boolean {
    const state = this.slotTable.stateOf(slot);
    return (state === SLOT_OWNED || state === SLOT_OFFERED) && !this.#held.has(slot);
  }

  /** Offers slots as an operator would. The slot table rejects an invalid offer. */
  offer(record: SlotRecord): void {
    if (!SlotTable.from(this.slotTable.entries).apply(record)) return;
    void this.#append({ record });
  }

  /** Changes memory immediately. Resolves with whether the log accepted the change. */
  change(values: Values): Promise<boolean> {
    this.#store(values);
    for (const { changed } of this.#copies) for (const slot of values.keys()) changed.add(slot);
    return this.#append({ values });
  }

  /** Handles a flush, which also removes the keys that are being imported. */
  lose(): void {
    const coming = new Set([...this.#imports].flatMap(({ slots }) => [...slotsOf(slots)]));
    for (const current of this.#imports) current.isValid = false;
    void this.#removeStrangers(coming);
    for (const copy of this.#copies) copy.isBroken = true;
  }

  #store(values: Values): void {
    for (const [slot, value] of values) {
      if (value === null) this.values.delete(slot);
      else this.values.set(slot, value);
    }
  }

  async #removeStrangers(
    among: ReadonlySet<number>,
  ): Promise<void> {
    const gone = [...this.values.keys()].filter((slot) =>
      !this.serves(slot) && !this.#held.has(slot) && among.has(slot)
    );
    if (gone.length > 0) await this.change(new Map(gone.map((slot) => [slot, null])));
  }

  #copy(slots: ReadonlySet<number>): SlotCopy {
    const left = [...this.values.keys()].filter((slot) => slots.has(slot));
    const noted = { changed: new Set<number>(), isBroken: false };
    this.#copies.add(noted);
    const encode = (slot: number) =>
      new TextEncoder().encode(JSON.stringify([slot, this.values.get(slot) ?? null]));
    return {
      next: (isHeld) => {
        if (noted.isBroken) return Promise.resolve(undefined);
        const walked = left.pop();
        if (walked !== undefined) return Promise.resolve(encode(walked));
        const changed = [...noted.changed].filter((slot) => slots.has(slot));
        if (changed.length <= (isHeld ? 0 : 1)) return Promise.resolve(null);
        noted.changed.delete(changed[0]!);
        return Promise.resolve(encode(changed[0]!));
      },
      end: () => void this.#copies.delete(noted),
    };
  }

  /** The log accepts only the current primary's entries, in the order in which they were sent. */
  #append(entry: Entry): Promise<boolean> {
    const { all: { time, random } } = this.group;
    const atMs = Math.max(this.#lastAppendMs, time.nowMs + 1 + random.below(APPEND_MS));
    this.#lastAppendMs = atMs;
    return new Promise((resolve) =>
      time.after(atMs - time.nowMs, () => {
        const isAccepted = this.group.primary === this;
        if (isAccepted) {
          this.group.log.push(entry);
          // A withdrawal and a handover may overtake each other.
          if ("record" in entry && !this.slotTable.apply(entry.record)) {
            assert.match(entry.record.step, /withdraw|give|offer/);
          }
        } else this.#isPrimary = false;
        if (!this.hasEnded) resolve(isAccepted);
      })
    );
  }

  #ask(to: number, request: MigrationRequest): Promise<MigrationResponse | null> {
    const { all } = this.group, { time, random } = all;
    const isLost = () => random.below(100) < all.lost;
    return new Promise((resolve) => {
      time.after(ANSWER_MS_MAX, () => this.hasEnded || resolve(null));
      const deliver = () => {
        const node = all.groups[to - 1]!.answering;
        void node.incoming.answer(request).then((answer) => {
          if (answer === null || isLost()) return;
          time.after(random.below(MESSAGE_MS), () => this.hasEnded || resolve(answer));
        });
      };
      if (!isLost()) time.after(random.below(MESSAGE_MS), deliver);
      if (random.below(100) < all.late) time.after(random.below(LATE_MS), deliver);
    });
  }

  #after(ms: number): Promise<void> {
    return new Promise((resolve) =>
      this.group.all.time.after(ms, () => this.hasEnded || resolve())
    );
  }
}
