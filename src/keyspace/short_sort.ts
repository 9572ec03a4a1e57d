// Sorting for arrays that are usually very short, such as the source keys of a command.

/** Up to this length, insertion sort is faster than the built-in sort, which takes 0.2 µs to start. */
const INSERTED_ITEMS_MAX = 16;

/** Like `items.sort(compare)`, and equally stable. */
export function sortShort<T>(items: T[], compare: (a: T, b: T) => number): T[] {
  if (items.length > INSERTED_ITEMS_MAX) return items.sort(compare);
  for (let i = 1; i < items.length; i++) {
    const item = items[i];
    let at = i;
    for (; at > 0 && compare(items[at - 1], item) > 0; at--) items[at] = items[at - 1];
    items[at] = item;
  }
  return items;
}
