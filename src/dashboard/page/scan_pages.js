// Pages of the names that HSCAN and SSCAN return.

/** A search that finds little ends its page after this many steps. */
const STEPS_MAX = 200;
const START = { cursor: null, surplus: [] };

/**
 * Scans until a page is full, and returns `{names, next}`. `step(cursor)` runs the command. A step
 * may return any number of names, and one name twice, so the surplus is kept for the next page.
 */
export async function scanPage(step, count, position = START) {
  const found = new Map(position.surplus.map((name) => [JSON.stringify(name), name]));
  let { cursor } = position;
  for (let i = 0; i < STEPS_MAX && cursor !== "0" && found.size <= count; i++) {
    const [next, names] = await step(cursor ?? "0");
    cursor = next;
    for (const name of names) found.set(JSON.stringify(name), name);
  }
  const names = [...found.values()];
  const isLast = cursor === "0" && names.length <= count;
  return {
    names: names.slice(0, count),
    next: isLast ? null : { cursor, surplus: names.slice(count) },
  };
}

/** Returns the position from which `scanPage()` pages through these names, without a scan. */
export function positionOf(names) {
  return { cursor: "0", surplus: names };
}
