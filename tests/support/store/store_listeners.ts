// Listeners for all changes that this thread makes to a store.
import type { ChangeListener, Store } from "../../../src/store/store.ts";

export function listen(store: Store, listener: ChangeListener): void {
  store.listeners.add(listener);
  store.countInterest(1);
}

export function unlisten(store: Store, listener: ChangeListener): void {
  if (store.listeners.delete(listener)) store.countInterest(-1);
}
