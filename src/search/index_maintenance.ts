// The background work of an index: linking vectors, stemming new terms and expiring cursors. One
// worker at a time does this work, and serves its clients between the steps. The module is loaded
// only once an index exists.
import { CursorStore } from "./cursor_store.ts";
import { SearchError } from "./definition.ts";
import { SLOT } from "./memory/index_memory.ts";
import { isStepOver, startStep, type Work } from "../runtime/pacing.ts";
import type { IndexHost, SearchIndex } from "./search_index.ts";
import { completeTerms, loadLanguage } from "./text/word_forms.ts";
import { GraphBuilder } from "./vectors/graph_builder.ts";

export async function maintain(host: IndexHost, index: SearchIndex): Promise<void> {
  const { memory: { words }, slot } = index;
  await loadLanguage(index.definition.language);
  if (!index.isUsable || Atomics.exchange(words, slot + SLOT.isMaintained, 1) === 1) return;
  try {
    startStep();
    for (const _ of pendingWork(host, index)) {
      await host.pause();
      startStep();
    }
  } catch (error) {
    // The index has become unusable.
    if (!(error instanceof SearchError)) throw error;
  } finally {
    if (index.exists) Atomics.store(words, slot + SLOT.isMaintained, 0);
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
    for (const store of index.vectors.values()) {
      if (!store.isApproximate) continue;
      const builder = new GraphBuilder(index, store);
      // Limit the steps per field, so that steady writes to one field do not starve the others.
      for (let left = 1000; left > 0 && builder.step(host.graphVectorsMin()); left--) {
        isIdle = false;
        if (isStepOver()) yield null;
      }
    }
  }
}
