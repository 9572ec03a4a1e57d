// Reads all pages of a table's file, and counts the damaged ones.
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { sleep } from "../../runtime/sleep.ts";
import {
  type ByteSource,
  PageScan,
  readDescription,
  readIndex,
} from "../../table_format/file_reading.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { PageCheck } from "../life/ports.ts";
import type { TableHost } from "../table_host.ts";
import { UncachedFile } from "./uncached_file.ts";

/** A timer for a shorter wait would cost more than the read. */
const WAIT_MS_MIN = 8;

/** See `Disk`. A page that cannot be read is bad. */
export function* countBadPages({ folder }: TableHost, check: PageCheck): WaitingWork<number> {
  let scan: PageScan | null = null;
  let badCount = 0;
  try {
    using file = folder.open(check.fileName);
    using uncached = new UncachedFile(file);
    const source = paced(uncached, check.bytesPerMs, () => check.onProgress?.(badCount));
    const description = yield* readDescription(source);
    scan = new PageScan(source, description, yield* readIndex(source, description));
    while (!scan.isDone) if ((yield* scan.next()) === null) badCount++;
    return badCount;
  } catch (error) {
    TableError.from(error);
    return badCount + check.pageCount - (scan?.number ?? 0);
  }
}

/** Returns a source that calls `beforeRead`, and waits until the rate allows each read. */
function paced(source: ByteSource, bytesPerMs: number, beforeRead: () => void): ByteSource {
  const { fileName, bytes } = source;
  function* read(into: Uint8Array, offset: number): WaitingWork {
    const waitMs = into.length / bytesPerMs;
    beforeRead();
    if (waitMs >= WAIT_MS_MIN) yield* resultOf(sleep(waitMs));
    yield* source.read(into, offset);
  }
  return { fileName, bytes, read };
}
