// The background work of the indexes: linking vectors, stemming new terms and expiring cursors. One
// worker at a time does an index's work. Its indexes take turns, and it serves its clients between
// the steps. The module is loaded only once an index exists.
import { CursorStore } from "./cursor_store.ts";
import { SearchError } from "./definition.ts";
import { SLOT } from "./memory/index_memory.ts";
import { isStepOver, startStep, type Work } from "../runtime/pacing.ts";
import { GraphField } from "./saved_graphs/graph_field.ts";
import { restoreGraph } from "./saved_graphs/graph_restorer.ts";
import type { IndexHost, SearchIndex } from "./search_index.ts";
import { completeTerms, loadLanguage } from "./text/word_forms.ts";
import { GraphBuilder } from "./vectors/graph_builder.ts";

/** The work that each thread has begun, in the order of its next steps. */
const queues = new WeakMap<IndexHost, Work[]>();

/** Takes on the indexes that have work and no worker. Runs the queue unless it is running. */
export async function maintain(host: IndexHost, indexes: readonly SearchIndex[]): Promise<void> {
  const due = indexes.filter((index) => hasWork(index, host.graphVectorsMin()));
  for (const language of new Set(due.map(({ definition }) => definition.language))) {
    await loadLanguage(language);
  }
  const queue = queues.getOrInsertComputed(host, () => []);
  const isRunning = queue.length > 0;
  for (const index of due.filter(claim)) queue.push(claimedWork(host, index));
  if (isRunning) return;
  while (queue.length > 0) {
    startStep();
    const work = queue.shift()!;
    if (!work.next().done) queue.push(work);
    // Never pause with an empty queue, or the next call would run it too.
    if (queue.length === 0) return;
    await host.pause();
  }
}

/** Takes no lock, so it may miss work that the next call finds. */
function hasWork(index: SearchIndex, graphVectorsMin: number): boolean {
  if (index.word(SLOT.cursors) !== 0 || index.dictionary.hasNewTerms) return true;
  for (const store of index.vectors.values()) {
    if (store.deletedCount > 0 || store.hasNodesToLink(graphVectorsMin)) return true;
  }
  return false;
}

function claim({ isUsable, memory, slot }: SearchIndex): boolean {
  return isUsable && Atomics.exchange(memory.words, slot + SLOT.isMaintained, 1) === 0;
}

function* claimedWork(host: IndexHost, index: SearchIndex): Work {
  try {
    yield* pendingWork(host, index);
  } catch (error) {
    // The index has become unusable.
    if (!(error instanceof SearchError)) throw error;
  } finally {
    if (index.exists) Atomics.store(index.memory.words, index.slot + SLOT.isMaintained, 0);
  }
}

/**
 * Does the index's background work until none is left. It returns early while existing keys are
 * still being indexed, because queries wait for that scan.
 */
export function* pendingWork(host: IndexHost, first: SearchIndex): Work {
  for (let isIdle = false; !isIdle;) {
    const index = host.current(first);
    if (!index.isFilled) return;
    if (index.word(SLOT.cursors) !== 0) new CursorStore(index).expire(host.nowMs());
    yield* completeTerms(host, index);
    isIdle = true;
    for (const [fieldNumber, store] of index.vectors) {
      if (!store.isApproximate) continue;
      if (host.graphStorage !== null && !store.fileState.isRestoreTried) {
        if (!store.hasNodesToLink(host.graphVectorsMin())) continue;
        index.write(() => store.fileState.noteRestoreTried());
        yield* restoreGraph(new GraphField(host, index, fieldNumber), host.graphStorage);
      }
      const builder = new GraphBuilder(index, store);
      // Limit the steps per field, so that steady writes to one field do not starve the others.
      for (let left = 1000; left > 0 && builder.step(host.graphVectorsMin()); left--) {
        isIdle = false;
        if (isStepOver()) yield null;
      }
    }
  }
  if (host.graphStorage !== null && requestSaves(host.current(first))) {
    host.graphStorage.notify(true);
  }
}

/** Marks the graphs that have changed enough to be saved. Returns whether there are any. */
function requestSaves(index: SearchIndex): boolean {
  let isDue: boolean = false;
  index.write(() => {
    for (const { fileState, count } of index.vectors.values()) {
      if (fileState.requestSaveIfDue(count)) isDue = true;
    }
  });
  return isDue;
}
