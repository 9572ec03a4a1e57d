// A thread of the ring simulation. It appends records of random length that identify their producer
// and order.
import { Ring, unitsOf } from "../../src/wal/ring.ts";
import { randomFrom } from "../support/store/store_access.ts";
import { GROUP_BYTES_MIN, groupOf } from "./checked_group.ts";

export interface RingTask {
  readonly memory: SharedArrayBuffer;
  readonly producer: number;
  readonly groups: number;
  readonly groupBytesMax: number;
  readonly seed: number;
}

const scope = self as unknown as {
  onmessage: ((event: MessageEvent<RingTask>) => void) | null;
  postMessage(message: unknown): void;
};

scope.onmessage = ({ data }) => {
  const { memory, producer, groups, groupBytesMax, seed } = data;
  const ring = new Ring(memory), random = randomFrom(seed + producer);
  let waited = 0;
  for (let number = 0; number < groups; number++) {
    const lengthBytes = GROUP_BYTES_MIN + random.below(groupBytesMax - GROUP_BYTES_MIN + 1);
    // As commands do, take credit for an upper bound and return the rest.
    const bound = unitsOf(lengthBytes + random.below(64));
    while (!ring.takeCredit(bound)) {
      waited++;
      ring.waitForCredit(1000);
    }
    const bytes = groupOf(producer, number, lengthBytes);
    const used = ring.append(bytes, new DataView(bytes.buffer), lengthBytes, false);
    ring.returnCredit(bound - used);
    ring.wake();
  }
  scope.postMessage({ waited });
};
