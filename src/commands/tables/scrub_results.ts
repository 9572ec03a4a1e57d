// The damaged pages that the scrub has found.
import type { Services } from "../services.ts";

export function badPagesOf({ metrics }: Services, fileName: string): number {
  return metrics.badPages.read().get(fileName) ?? 0;
}

/** Counts the page that a read has found damaged, until the scrub has counted all. */
export function reportBadPage(services: Services, fileName: string): void {
  if (badPagesOf(services, fileName) === 0) services.metrics.badPages.set(fileName, 1);
}
