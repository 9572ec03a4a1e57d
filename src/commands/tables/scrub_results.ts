// The damaged pages that the scrub has found, as this worker knows them.
import type { Services } from "../services.ts";

export function badPagesOf(_services: Services, _fileName: string): number {
  return 0;
}
