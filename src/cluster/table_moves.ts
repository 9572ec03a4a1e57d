// Asks the first worker, which manages the tables, whether their files have reached another group.
import type { SlotRange } from "../bytes/slots.ts";
import { NODE_DELIVERY_MS, SLOT_HOLD_MS_MAX } from "../limits.ts";
import {
  NODE_TOPIC,
  type NodeInboxes,
  type TableMove,
  type TableMoveAnswer,
} from "../process/node_inboxes.ts";
import { manifestsAdded, type Store } from "../store/store.ts";
import { decodeJson, encodeJson } from "./bigint_json.ts";

export class TableMoves {
  readonly #waiting = new Map<number, (isReady: boolean) => void>();
  #lastNumber: number = 0;

  constructor(readonly store: Store, readonly inboxes: NodeInboxes) {
    inboxes.reader.listen(NODE_TOPIC.tableMove, (bytes, start, end) => {
      const { number, isReady } = decodeJson<TableMoveAnswer>(bytes.slice(start, end));
      this.#waiting.get(number)?.(isReady);
    });
  }

  /** See `OutgoingOptions.offerTables()`. Resolves to false on a timeout. */
  async offer(slots: readonly SlotRange[], group: number): Promise<boolean> {
    if (!this.store.shards.some(manifestsAdded)) return true;
    this.#lastNumber++;
    const move: TableMove = { number: this.#lastNumber, slots, group };
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const timer = setTimeout(() => resolve(false), SLOT_HOLD_MS_MAX);
    this.#waiting.set(move.number, resolve);
    void this.inboxes.send(0, NODE_TOPIC.tableMove, encodeJson(move), NODE_DELIVERY_MS);
    const isReady = await promise;
    clearTimeout(timer);
    this.#waiting.delete(move.number);
    return isReady;
  }
}
