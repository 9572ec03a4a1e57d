// Whether versions are read from memory or from their files, for reports.
import type { Services } from "../services.ts";

export function isResident({ versionMemory }: Services, fileName: string): boolean {
  return versionMemory.pagesOf(fileName)?.isReadable === true;
}

/** Returns the pages that all workers have read from a table's files. */
export function diskReadsOf({ metrics }: Services, name: string): number {
  return metrics.labelled("tables").get(name)?.diskReads ?? 0;
}
