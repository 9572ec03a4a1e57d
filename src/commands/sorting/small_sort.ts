// The fast path of SORT for a few elements without BY or GET. It sorts in reused buffers, because
// setting up a `SortJob` takes longer than the sort itself.
import { TYPE_LIST, TYPE_SET } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";
import { sortRun } from "./merge_sort.ts";
import { readWeights, type Sorted } from "./sort_job.ts";
import { limitRange, type SortRequest } from "./sort_request.ts";
import { ValueTexts } from "./value_texts.ts";

/** Beyond this, an insertion sort loses the time that the fast path saves. */
const ELEMENTS_MAX = 32;

const texts = new ValueTexts();
const weights = new Float64Array(ELEMENTS_MAX), order = new Int32Array(ELEMENTS_MAX);

/**
 * Sorts the value that `c.find()` has found, whose shard must be locked. The result is valid until
 * the next call. Returns null if the request needs a `SortJob`, which also reports all errors.
 */
export function sortSmall(c: CommandContext, request: SortRequest): Sorted | null {
  if (request.by !== null || request.gets.length > 0) return null;
  texts.clear();
  const { type } = c;
  const isCopied = type === TYPE_LIST
    ? copyList(c)
    : type === TYPE_SET
    ? copySet(c)
    : copySortedSet(c);
  const { count } = texts, sign = request.isDescending ? -1 : 1;
  if (!isCopied || !readWeights(texts, request.isAlphabetic, sign, weights, 0, count)) return null;
  sortRun(weights, (a, b) => sign * texts.compareBytes(a, b), order, 0, count);
  const [from, to] = limitRange(request, count);
  return { count: to - from, texts, indexAt: (i) => order[from + i] };
}

function copyList({ list: access }: CommandContext): boolean {
  access.openFound();
  const { list } = access;
  if (list.isLarge || list.count > ELEMENTS_MAX) return false;
  list.seek(0);
  do texts.append(list.shard.u8, list.start, list.start + list.bytes); while (list.next());
  return true;
}

function copySet({ members }: CommandContext): boolean {
  members.openPeeked();
  const { set } = members;
  if (set.isLarge || set.count > ELEMENTS_MAX) return false;
  for (set.rewind(); set.next();) {
    if (set.outside !== null) return false;
    texts.append(set.bytes, set.start, set.end);
  }
  return true;
}

function copySortedSet({ sortedSet }: CommandContext): boolean {
  sortedSet.openFound();
  const { set } = sortedSet, { shard, location } = set;
  if (set.isLarge || set.count > ELEMENTS_MAX) return false;
  set.seekRank(0);
  do {
    texts.append(shard.u8, location.word * 4, location.word * 4 + location.bytes);
  } while (set.next());
  return true;
}
