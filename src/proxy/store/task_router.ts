// Divides a task among the shard groups of a cluster, which run their parts in parallel. Keys are
// retried while their slot or primary changes.
import { slotOf } from "../../bytes/slots.ts";
import { HELD } from "../../process/slot_routes.ts";
import type { EntryReply, EntryTask } from "../../server/entries/entry_task.ts";
import { STORE_WAIT_MS_MAX } from "../resources/proxy_limits.ts";
import { type ClusterParts, RemoteGroup, suitsReplica } from "./remote_group.ts";

/** Finding the groups of this many keys takes about a millisecond. */
const KEYS_PER_SLICE = 2048;
const encoder = new TextEncoder();

export class TaskRouter {
  readonly #parts: ClusterParts;
  readonly #groups = new Map<number, RemoteGroup>();
  #keyBytes = new Uint8Array(0);

  constructor(parts: ClusterParts) {
    this.#parts = parts;
  }

  async run(task: EntryTask): Promise<EntryReply[]> {
    const { sweep, pause } = this.#parts, { keys, tokens } = task;
    const replies: EntryReply[] = keys.map(() => "moved");
    const endsAtMs = sweep.nowMs() + STORE_WAIT_MS_MAX;
    do {
      const byGroup = new Map<number, number[]>();
      for (let i = 0; i < keys.length; i++) {
        if (replies[i] !== "moved") continue;
        const group = this.#groupOf(keys[i]);
        if (byGroup.has(group)) byGroup.get(group)!.push(i);
        else byGroup.set(group, [i]);
        if ((i + 1) % KEYS_PER_SLICE === 0) await pause();
      }
      await Promise.all(Array.from(byGroup, async ([group, indexes]) => {
        const pick = <Item>(items: readonly Item[]) => indexes.map((i) => items[i]);
        const part = { ...task, keys: pick(keys), tokens: tokens && pick(tokens) };
        (await this.#runOn(group, part)).forEach((reply, at) => replies[indexes[at]] = reply);
      }));
      if (!replies.includes("moved")) return replies;
      await sweep.sleep(0);
    } while (sweep.nowMs() < endsAtMs);
    return replies.map((reply) => reply === "moved" ? "failed" : reply);
  }

  #groupOf(key: string): number {
    const { slots } = this.#parts.engine.services.cluster!;
    if (!slots.isShared) return slots.ownGroup;
    if (this.#keyBytes.length < key.length * 3) this.#keyBytes = new Uint8Array(key.length * 3);
    const { written } = encoder.encodeInto(key, this.#keyBytes);
    const owner = slots.ownerOf(slotOf(this.#keyBytes, 0, written));
    return owner === HELD ? slots.ownGroup : owner;
  }

  #runOn(group: number, task: EntryTask): Promise<EntryReply[]> {
    const { engine, local } = this.#parts, { cluster, config } = engine.services;
    if (group === cluster!.slots.ownGroup && (suitsReplica(task, config) || !engine.isReplica)) {
      return local.run(task);
    }
    if (!this.#groups.has(group)) this.#groups.set(group, new RemoteGroup(this.#parts, group));
    return this.#groups.get(group)!.run(task);
  }
}
