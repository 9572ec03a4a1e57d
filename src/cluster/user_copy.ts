// Brings the users of a shard group without slots up to date, before its node serves clients.
//
// A change of users skips such a group while it is stopped or cut off. Its nodes still reach the
// other groups' data after checking only their own users. So each of them, after it has started or
// been silent, serves nobody until it has copied the changed users from a group with slots.
import { DEAD_MS, HEARTBEAT_MS, SUSPECT_MS } from "../limits.ts";
import { sleep } from "../runtime/sleep.ts";
import type { ClientAccess } from "./client_access.ts";
import type { CatalogUpdate } from "./migration/definitions.ts";
import type { SlotManager } from "./migration/slot_manager.ts";
import type { NodeOptions } from "./node_options.ts";
import type { Heartbeats } from "./replication/heartbeats.ts";

/** After this long without its own heartbeat, other nodes may take this one for dead. */
const SILENCE_MS_MAX = DEAD_MS - SUSPECT_MS;

export interface UserCopyOptions extends Pick<NodeOptions, "group" | "users" | "askForUsers"> {
  readonly heartbeats: Heartbeats;
  readonly clients: ClientAccess;
  readonly slots: Pick<SlotManager, "slotsByGroup">;
  install(update: CatalogUpdate): void;
}

export class UserCopy {
  readonly #options: UserCopyOptions;
  /** By this time, the heartbeats of all running nodes have arrived. */
  readonly #heardAllAtMs: number = performance.now() + SUSPECT_MS;
  /** The groups whose slot table has arrived. */
  readonly #announced = new Set<number>();
  #echoedAtMs: number = performance.now();
  #isCurrent: boolean = false;
  #isAsking: boolean = false;

  constructor(options: UserCopyOptions) {
    this.#options = options;
  }

  /** Notes that this node's own heartbeat has come back from NATS. */
  onEcho(nowMs: number): void {
    this.#checkSilence(nowMs);
    this.#echoedAtMs = nowMs;
  }

  onSlotTable(group: number): void {
    this.#announced.add(group);
  }

  /** Notes that the node loads its group's users again. */
  invalidate(): void {
    this.#isCurrent = false;
  }

  /** Whether clients must wait, because outdated users might reach another group. */
  isDue(nowMs: number): boolean {
    const { group, slots, clients } = this.#options;
    this.#checkSilence(nowMs);
    const hasSlots = slots.slotsByGroup.has(group);
    // Slots that the node has only while it replays the log say nothing about later changes.
    if (hasSlots && clients.isServing) this.#isCurrent = true;
    if (hasSlots || this.#isCurrent) return false;
    return nowMs < this.#heardAllAtMs || this.#sources(nowMs).length > 0;
  }

  /** Starts a copy, unless one is under way. Call it while `isDue()`, once the log is applied. */
  async copy(nowMs: number): Promise<void> {
    const { slots, users, askForUsers, install } = this.#options;
    const source = this.#sources(nowMs).find((group) => slots.slotsByGroup.has(group));
    if (source === undefined || this.#isAsking) return;
    this.#isAsking = true;
    const before = users.read();
    const update = await askForUsers(source);
    // A change that has arrived meanwhile may be newer than the answer.
    if (update !== null && users.read() === before) {
      install(update);
      this.#isCurrent = true;
    } else await sleep(HEARTBEAT_MS);
    this.#isAsking = false;
  }

  #checkSilence(nowMs: number): void {
    if (nowMs - this.#echoedAtMs >= SILENCE_MS_MAX) this.#isCurrent = false;
  }

  /** Returns the other groups that have a primary and may have slots. */
  #sources(nowMs: number): number[] {
    const { heartbeats, slots } = this.#options;
    return heartbeats.otherGroups.filter((group) =>
      heartbeats.primaryOf(group, nowMs) !== undefined &&
      (slots.slotsByGroup.has(group) || !this.#announced.has(group))
    );
  }
}
