// Where a client's forwarded writes have run, so that WAIT counts the replicas of those groups.
//
// A committed write survives a failover, and moves with its slot. One at level ONE is known to be
// committed only once a replica has it. Until then it depends on the primary that has run it.
import { SLOTS } from "../../bytes/slots.ts";
import { HELD, type SlotRoutes } from "../../process/slot_routes.ts";
import { NO_EPOCH } from "../command_batch.ts";

/** A set of slots in 2 KiB. */
class SlotSet {
  readonly #words = new Int32Array(SLOTS / 32);

  add(slots: readonly number[]): void {
    for (const slot of slots) this.#words[slot >> 5] |= 1 << slot;
  }

  /** Returns the groups that own the slots now. */
  owners(routes: SlotRoutes): Set<number> {
    const groups = new Set<number>();
    this.#words.forEach((word, index) => {
      for (let left = word; left !== 0; left &= left - 1) {
        const owner = routes.ownerOf(index * 32 + 31 - Math.clz32(left & -left));
        groups.add(owner === HELD ? routes.ownGroup : owner);
      }
    });
    return groups;
  }
}

/** A group's writes that are not known to be committed. */
interface Uncommitted {
  /** NO_EPOCH if more than one primary may have run them. */
  epoch: number;
  readonly slots: SlotSet;
}

export class ForwardedWrites {
  readonly #routes: SlotRoutes;
  #slots = new SlotSet();
  /** The groups that have run a write without keys, such as FLUSHALL. */
  readonly #keylessGroups = new Set<number>();
  readonly #uncommitted = new Map<number, Uncommitted>();

  constructor(routes: SlotRoutes) {
    this.#routes = routes;
  }

  /** Records a write to `slots` that the primary of this group and epoch has acknowledged. */
  add(group: number, epoch: number, slots: readonly number[], isCommitted: boolean): void {
    this.#slots.add(slots);
    if (slots.length === 0) this.#keylessGroups.add(group);
    if (isCommitted) return;
    const writes = this.#uncommitted.getOrInsertComputed(
      group,
      () => ({ epoch, slots: new SlotSet() }),
    );
    if (writes.epoch !== epoch) writes.epoch = NO_EPOCH;
    writes.slots.add(slots);
  }

  /** Records that the primary of this group and epoch has reported `count` up-to-date replicas. */
  confirm(group: number, epoch: number, count: number): void {
    const writes = this.#uncommitted.get(group);
    if (writes === undefined) return;
    if (writes.epoch !== epoch) writes.epoch = NO_EPOCH;
    if (writes.epoch !== NO_EPOCH && count > 0) this.#uncommitted.delete(group);
  }

  /** Whether a write is not known to be committed, and its primary or its slot's owner has changed. */
  get isInDoubt(): boolean {
    return this.#uncommitted.entries().some(([group, { epoch, slots }]) =>
      epoch === NO_EPOCH || slots.owners(this.#routes).values().some((owner) => owner !== group)
    );
  }

  /** The groups that hold the writes now. */
  get groups(): Set<number> {
    const routes = this.#routes;
    const groups = this.#slots.owners(routes);
    for (const group of this.#keylessGroups) {
      // A group that has given up its slots may have been shut down.
      if (group === routes.ownGroup || routes.owners.has(group)) groups.add(group);
    }
    return groups.union(new Set(this.#uncommitted.keys()));
  }

  clear(): void {
    this.#slots = new SlotSet();
    this.#keylessGroups.clear();
    this.#uncommitted.clear();
  }
}
