// Joins the elements of Parquet's lists into one value per row.
import { Cells } from "../cells.ts";
import { type OpenList, type Page, rowCountOf } from "../column.ts";
import type { LevelPage } from "./chunk_pages.ts";

/**
 * Yields the lists of one column chunk, which may continue from one page to the next. An element's
 * definition level is at least `elementLevel`. One level less is an empty list, and still less a null.
 */
export function* listPages(
  pages: Iterable<LevelPage>,
  elementLevel: number,
  list: OpenList,
): Generator<Page> {
  let cells = new Cells("BYTES");
  // The first level of the open row.
  let rowLevel: number | null = null;
  const endRow = (): void => {
    if (rowLevel === null) return;
    if (rowLevel < elementLevel - 1) cells.addNull();
    else list.moveTo(cells);
  };
  const lists = (): Page => ({ cells, indexes: null, isRounded: list.isRounded ?? false });
  for (const page of pages) {
    const { definitionLevels, repetitionLevels } = page;
    if (cells.count > 0) yield lists();
    const count = rowCountOf(page);
    cells = new Cells("BYTES", cells.length);
    for (let start = 0; start < count;) {
      if (repetitionLevels[start] === 0) {
        endRow();
        rowLevel = definitionLevels[start];
      }
      const hasElements = rowLevel !== null && rowLevel >= elementLevel;
      let end = repetitionLevels[start] === 0 ? start + 1 : start;
      for (; end < count && repetitionLevels[end] !== 0; end++) {
        if (hasElements && definitionLevels[end] >= elementLevel) continue;
        throw new Error("an element belongs to no list");
      }
      if (hasElements) list.add(page, start, end);
      start = end;
    }
  }
  endRow();
  yield lists();
}
