// The damaged pages that the scrub has found.
import type { Services } from "../services.ts";

export function badPagesOf({ metrics }: Services, fileName: string): number {
  return metrics.badPages.read().get(fileName) ?? 0;
}
