// How a graph relates to its file, in words of the index's header. Changing them needs the index's
// lock for writing.
import type { IndexMemory } from "../memory/index_memory.ts";

/** The nodes linked or unlinked since the last successful save, and since the last attempt. */
const UNSAVED_AT: number = 0;
const RECENT_AT: number = 1;
const IS_REQUESTED_AT: number = 2;
const IS_RESTORE_TRIED_AT: number = 3;
/** The counts stop here, because without persistence nothing resets them. */
const CHANGES_MAX: number = 2 ** 30;
/** The fraction of a graph that must change before it is saved without a snapshot. */
const DUE_FRACTION: number = 0.1;

export class GraphFileState {
  constructor(readonly memory: IndexMemory, readonly address: number) {}

  get hasUnsavedChanges(): boolean {
    return this.memory.words[this.address + UNSAVED_AT] > 0;
  }

  get isSaveRequested(): boolean {
    return this.memory.words[this.address + IS_REQUESTED_AT] !== 0;
  }

  get isRestoreTried(): boolean {
    return this.memory.words[this.address + IS_RESTORE_TRIED_AT] !== 0;
  }

  noteRestoreTried(): void {
    this.memory.words[this.address + IS_RESTORE_TRIED_AT] = 1;
  }

  countChanges(count: number): void {
    this.memory.noteGraph();
    this.#add(UNSAVED_AT, count);
    this.#add(RECENT_AT, count);
  }

  /** Requests a save and returns true, if enough of a graph of this size has changed. */
  requestSaveIfDue(nodeCount: number): boolean {
    const { memory: { words }, address } = this;
    if (words[address + RECENT_AT] < Math.max(1, nodeCount * DUE_FRACTION)) return false;
    words[address + RECENT_AT] = 0;
    words[address + IS_REQUESTED_AT] = 1;
    return true;
  }

  /** Returns the number of changes, to be passed to `endSave()` after a success. */
  beginSave(): number {
    const { memory: { words }, address } = this;
    words[address + RECENT_AT] = 0;
    words[address + IS_REQUESTED_AT] = 0;
    return words[address + UNSAVED_AT];
  }

  endSave(changes: number): void {
    this.#add(UNSAVED_AT, -changes);
  }

  #add(offset: number, count: number): void {
    const { memory: { words }, address } = this;
    words[address + offset] = Math.max(0, Math.min(CHANGES_MAX, words[address + offset] + count));
  }
}
