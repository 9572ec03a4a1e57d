// The words and types for comparing cached entries with their model. The manual defines warranty,
// check, audit, doubt, retirement and noise. The code needs five more:
//
// scope     One model at one path, as one client's credentials see it.
// subject   The entries of a scope that are judged together: vectors with one set of parameters, or
//           answers that name one model.
// sample    A cached entry that is computed again, and compared.
// mark      The time of a scope's last mismatch of vectors, or of its server's last update. Other
//           calls that span it store nothing.
// coverage  The old entries that a warranty extends to, by their time and the size of their input.
//           Its rounds, bounds and periods matter only to check_coverage.ts and the stored format.
import type { Marks } from "../versions/vector_marks.ts";
import type { StoredEntry, WarrantyTimes } from "./check_coverage.ts";
import type { CheckRecord } from "./check_record.ts";
import type { Retention } from "./retention.ts";
import type { Difference } from "./vector_match.ts";

/** All that is known about a subject. Losing the record's part only costs further samples. */
export type Knowledge = Marks & CheckRecord;
export type RuleSettings = Pick<Retention, "tolerance" | "allowsForNoise">;

/**
 * Why an entry is compared. For `width`, other vectors suggest that its width has changed. A `repeat`
 * is a young answer, which shows whether its model repeats itself.
 */
export type SampleRole = "check" | "audit" | "doubted" | "width" | "repeat";
/** `noise` is a difference that an answer's model also has from itself. `renamed` is another model's. */
export type Verdict = "same" | "noise" | "different" | "renamed" | "unknown";

/** An answer for one input. */
export interface Reading {
  readonly body: Uint8Array;
  /** Its content type. */
  readonly type: string;
  /** The length of its JSON, if binary tensors follow that. */
  readonly jsonBytes?: number | undefined;
  /** The model and version that it names, or an empty text. */
  readonly named: string;
}

export interface Sample extends StoredEntry {
  readonly role: SampleRole;
  readonly key: string;
  /** The index of its input among the request's distinct ones. */
  readonly index: number;
  readonly old: Reading;
}

export type Finding = StoredEntry & Pick<Sample, "role"> & { readonly verdict: Verdict };
export type ComparedSample = StoredEntry & Difference & Pick<Sample, "role">;

/** When a call was sent. */
export interface Departure {
  readonly atMs: number;
  /** The mark under which it was sent. */
  readonly markedAtMs: number;
}

/** What one call to the model has shown about vectors. */
export interface Answer {
  readonly samples: readonly ComparedSample[];
  /** The noise, or null if it was not measured. */
  readonly measured: number | "inconclusive" | null;
  /** Whether the request has enough inputs to show that a model has no noise. */
  readonly hasCompanions: boolean;
  /** The mark under which the call was sent. */
  readonly sentAfterMs: number;
  readonly warranty: WarrantyTimes;
  readonly nowMs: number;
}

/** Whether a sample has shown that its model is unchanged. */
export function passes({ verdict }: Finding): boolean {
  return verdict === "same" || verdict === "noise";
}

/** Whether a sample belongs to a check that has begun at the gate. */
export function needsGate({ role }: Pick<Sample, "role">): boolean {
  return role === "check" || role === "doubted";
}
