// Flushes client-side caches when slots move to another shard group, because the new owner does not
// track those clients.
import { SLOTS } from "../../bytes/slots.ts";
import type { Tracking } from "../../pubsub/tracking.ts";
import { HELD, type SlotRoutes } from "../../process/slot_routes.ts";

export class MovedSlotInvalidator {
  readonly #slots: SlotRoutes;
  readonly #tracking: Pick<Tracking, "replaced">;
  readonly #isOwn = new Uint8Array(SLOTS);
  #version = 0;

  constructor(slots: SlotRoutes, tracking: Pick<Tracking, "replaced">) {
    this.#slots = slots;
    this.#tracking = tracking;
  }

  /** Call it periodically on one worker per node. It costs nothing while no slot moves. */
  poll(): void {
    const slots = this.#slots, isOwn = this.#isOwn, { version, ownGroup } = slots;
    if (version === this.#version) return;
    this.#version = version;
    let hasLost = false;
    for (let slot = 0; slot < SLOTS; slot++) {
      const owner = slots.ownerOf(slot);
      // The migration is in progress, and may still be aborted.
      if (owner === HELD) continue;
      if (owner !== ownGroup && isOwn[slot] === 1) hasLost = true;
      isOwn[slot] = owner === ownGroup ? 1 : 0;
    }
    if (hasLost) this.#tracking.replaced();
  }
}
