// A cached vector that is compared with a new one.
import type { StoredVector } from "./check_coverage.ts";
import type { Comparison } from "./vector_match.ts";

/** Why a vector is compared with a new one. For `width`, other vectors suggest that it has changed. */
export type SampleRole = "check" | "audit" | "doubted" | "width";

export interface Sample extends StoredVector {
  readonly role: SampleRole;
  /** The index of its input among the request's distinct ones. */
  readonly index: number;
  /** An answer with only the cached vector. */
  readonly old: Uint8Array;
}

/** What one answer has shown about a cached vector. */
export type Finding = Sample & Comparison;
