// The versions that this worker reads from memory.
import type { Services } from "../services.ts";

export function isResident(_services: Services, _fileName: string): boolean {
  return false;
}

/** Returns the pages that all workers have read from a table's files. */
export function diskReadsOf(_services: Services, _name: string): number {
  return 0;
}
