// Reads a version's pages into shared memory, checks them, and counts their memory step by step.
import { SEGMENT_BITS } from "../../commands/tables/version_memory.ts";
import { boundLibc } from "../../runtime/libc.ts";
import { MemoryAdvice } from "../../runtime/memory_advice.ts";
import { type FileDescription, type FileIndex, isSealed } from "../../table_format/file_format.ts";
import { PageScheme } from "../../table_format/page_format.ts";
import { runLockFree } from "../background_work.ts";
import type { ReadInOrder } from "../life/ports.ts";
import type { SharedPages } from "./shared_pages.ts";
import type { TableHost } from "../table_host.ts";
import {
  limitBytesOf,
  MEMORY_STEP_BYTES,
  releaseFreePages,
  takeStep,
  unitsOf,
} from "./table_memory.ts";

const SEGMENT_BYTES = 2 ** SEGMENT_BITS;
/** A huge page may waste 2 MiB. A smaller buffer also shares its mapping with other allocations. */
const HUGE_PAGES_BYTES_MIN = 8 * 2 ** 20;

/** See `Memory.readIn()`. */
export async function fillPages(
  { engine, folder }: TableHost,
  { fileName, mayEvict, inheritedBytes }: ReadInOrder,
  { seed, pageCount, binBits, unitBits }: FileDescription,
  { starts }: FileIndex,
  pages: SharedPages,
): Promise<number | undefined> {
  using file = folder.open(fileName);
  const scheme = new PageScheme(seed, pageCount, binBits);
  const offsetOf = (page: number): number => starts[page] * 2 ** unitBits;
  const freeBytes = Math.max(0, limitBytesOf(engine) - engine.store.account.usedBytes);
  let countedUnits = unitsOf(Math.min(inheritedBytes, pages.bytes, freeBytes));
  let badCount = 0;
  pages.count(countedUnits);
  useHugePages(pages);
  for (let page = 0; page < pageCount;) {
    const offset = offsetOf(page);
    const segment = pages.segments[Math.floor(offset / SEGMENT_BYTES)];
    const base = offset - offset % SEGMENT_BYTES;
    const offsetMax = Math.min(offset + MEMORY_STEP_BYTES, base + SEGMENT_BYTES);
    let end = page + 1;
    while (end < pageCount && offsetOf(end) < offsetMax) end++;
    const bytes = offsetOf(end) - offset;
    const units = Math.max(0, unitsOf(offset + bytes) - countedUnits);
    const take = (): boolean => pages.count(units);
    if (units > 0 && !mayEvict && !engine.store.account.hasRoom(units)) return;
    if (!(units === 0 ? take() : await takeStep(engine, bytes, take))) return;
    countedUnits += units;
    await releaseFreePages(engine, bytes);
    const part = segment.u8.subarray(offset - base, offset - base + bytes);
    await runLockFree(engine, file.read(part, offset));
    for (; page < end; page++) {
      const at = offsetOf(page) - base;
      const pageBytes = offsetOf(page + 1) - offsetOf(page);
      if (isSealed(segment, at, pageBytes, scheme.markOf(page))) continue;
      segment.u8.fill(0, at, at + pageBytes);
      badCount++;
    }
  }
  pages.markFilled();
  return pages.isReadable ? badCount : undefined;
}

function useHugePages({ bytes, segments }: SharedPages): void {
  const libc = boundLibc();
  if (libc === null || bytes < HUGE_PAGES_BYTES_MIN) return;
  for (const { u8 } of segments) new MemoryAdvice(libc).useHugePages(u8, true);
}
