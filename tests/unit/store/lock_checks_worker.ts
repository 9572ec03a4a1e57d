// Breaks the store's locking rules, and reports the errors. The caller holds the lock of shard 1.
import { entries, forbidBlocking, LockQueue, type StoreMemory } from "../../../src/store/store.ts";
import type { WorkerScope } from "../../../src/process/worker_scope.ts";
import { StoreAccess, valueRange } from "../../support/store/store_access.ts";

const scope = self as unknown as WorkerScope<StoreMemory, string[][]>;

scope.onmessage = ({ data }) => {
  const access = new StoreAccess(data);
  const { store } = access;
  const [own, foreign] = store.shards;
  const key = { ...access.key("k"), hash: 0 };
  const cursors = [
    store.createHash(),
    store.createSet(),
    store.createList(),
    store.createSortedSet(),
    store.createStream(),
  ];
  const errorsIn = (shard: typeof own): string[] =>
    [
      () => entries.putString(shard, key, valueRange(new Uint8Array(1)), 0, 0),
      ...cursors.map((cursor) => () => cursor.openForWrite(shard, 0, 0, key.hash, 0)),
    ].map(errorOf);
  const errors = [errorsIn(foreign)];
  store.lockRead(own);
  errors.push(errorsIn(own));
  store.unlockRead(own);
  store.lockWrite(own);
  errors.push(errorsIn(own));
  store.placements.place(key.hash, 1);
  errors.push(errorsIn(own));
  store.unlockWrite(own);
  errors.push(errorsIn(own));
  forbidBlocking(() => true);
  const scan = () => store.scanShard(own, 0, 1, () => {});
  errors.push([scan, () => store.lockWrite(own), () => store.hold(own)].map(errorOf));
  errors.push([errorOf(() => new LockQueue(store).tryRun([own], "read", scan))]);
  scope.postMessage(errors);
};

function errorOf(change: () => unknown): string {
  try {
    change();
    return "none";
  } catch (error) {
    return (error as Error).message;
  }
}
