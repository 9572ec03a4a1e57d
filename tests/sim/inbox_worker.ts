// A thread of the inbox simulation. Its connections post messages of random length to random
// workers, under a lock that orders them. It also logs the messages that it receives.
import { Inbox } from "../../src/process/inbox.ts";
import { InboxReader } from "../../src/process/inbox_reader.ts";
import { Outbox } from "../../src/process/outbox.ts";
import { randomFrom } from "../support/store/store_access.ts";

export interface InboxTask {
  readonly memories: readonly SharedArrayBuffer[];
  /** For each lock: whether it is held, and the number of the next message under it. */
  readonly locks: Int32Array;
  readonly worker: number;
  readonly connections: number;
  readonly messages: number;
  readonly lengthMax: number;
  readonly seed: number;
}

/** The size of a message's header. Its sequence number under the lock is in its last word. */
const HEAD_BYTES = 12;
const TOPIC_OF_TEST = 9;
/** The words of a log entry: lock, sequence number under it, connection, sequence number there. */
export const LOG_WORDS = 4;

const scope = self as unknown as {
  onmessage: ((event: MessageEvent<InboxTask | number>) => void) | null;
  postMessage(message: unknown): void;
};
const log: number[] = [];
let expected = -1;

function reportIfComplete(): void {
  if (log.length === expected * LOG_WORDS) scope.postMessage({ log });
}

scope.onmessage = ({ data }) => {
  if (typeof data === "number") {
    expected = data;
    reportIfComplete();
  } else void run(data);
};

async function run(task: InboxTask): Promise<void> {
  const { memories, worker, connections, seed } = task;
  const inboxes = memories.map((memory) => new Inbox(memory));
  const busy = randomFrom(seed + 1000 + worker), sleeper = new Int32Array(new SharedArrayBuffer(4));
  const reader = new InboxReader(inboxes[worker], () => new Promise((next) => setTimeout(next, 0)));
  reader.listen(TOPIC_OF_TEST, (bytes, start, end, sender) => {
    const view = new DataView(bytes.buffer, start, end - start), last = end - start - 4;
    const connection = view.getInt32(4, true), number = view.getInt32(8, true);
    if (Math.floor(connection / connections) !== sender) throw new Error(`sender ${sender}`);
    for (let at = HEAD_BYTES; at < last; at++) {
      if (bytes[start + at] !== (connection + number + at & 255)) throw new Error(`torn at ${at}`);
    }
    log.push(view.getInt32(0, true), view.getInt32(last, true), connection, number);
    if (busy.below(2000) === 0) Atomics.wait(sleeper, 0, 0, 20);
    reportIfComplete();
  });
  void reader.run();
  const outbox = new Outbox(inboxes, worker), counts = memories.map(() => 0);
  await Promise.all(Array.from({ length: connections }, (_, i) => {
    return send(task, outbox, inboxes[0].frameBytesMax, worker * connections + i, counts);
  }));
  scope.postMessage({ counts });
}

async function send(
  { memories, locks, messages, lengthMax, seed }: InboxTask,
  outbox: Outbox,
  frameBytesMax: number,
  connection: number,
  counts: number[],
): Promise<void> {
  const random = randomFrom(seed + connection);
  for (let number = 0; number < messages; number++) {
    // One in eight is long. The trailing sequence number must not span two frames.
    let length = HEAD_BYTES + 4 + random.below(random.below(8) === 0 ? lengthMax : 100);
    if (length % frameBytesMax < 4) length += 4;
    const bytes = new Uint8Array(length), view = new DataView(bytes.buffer);
    const lock = random.below(locks.length / 2);
    view.setInt32(0, lock, true);
    view.setInt32(4, connection, true);
    view.setInt32(8, number, true);
    for (let at = HEAD_BYTES; at < length - 4; at++) bytes[at] = connection + number + at;
    const targets = [...memories.keys()].filter(() => random.below(3) > 0);
    if (outbox.isLong(length) || !outbox.reserve(targets, length)) {
      if (!await outbox.prepare(targets, TOPIC_OF_TEST, bytes, 60_000)) throw new Error("no space");
    }
    while (Atomics.compareExchange(locks, lock * 2, 0, 1) !== 0) {
      Atomics.wait(locks, lock * 2, 1, 1);
    }
    view.setInt32(length - 4, locks[lock * 2 + 1]++, true);
    for (const target of targets) {
      if (random.below(10) === 0) outbox.withdraw(target, length);
      else {
        outbox.post(target, TOPIC_OF_TEST, bytes);
        counts[target]++;
      }
    }
    Atomics.store(locks, lock * 2, 0);
    Atomics.notify(locks, lock * 2);
  }
}
