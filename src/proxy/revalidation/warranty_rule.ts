// The rule by which an old entry hits, for vectors, answers and rows: without a warranty, a request
// gets what the model says. A request's entries are in the first state that applies.
//
// state      the entries                                              their check
// -------------------------------------------------------------------------------------------------
// wavering   are in an unsteady model's weak doubt, but still covered runs in the background
// doubted    are in doubt                                             blocks the request
// expiring   have a warranty that a slow model has to renew now       runs in the background
// held       have a warranty, or are in their first period            is not needed
// rationed   lie outside a warranty that has had three checks in      runs in the background, if
//            this period, as in a job that runs newest first          hits have paid for it
// grace      have just lost their warranty, under steady traffic      runs in the background
// uncovered  lie outside a warranty that goes on                      blocks; one match is enough
// lapsed     have no warranty                                         blocks; may need many matches
//
// The short texts of an unsteady model are never expiring or in grace: their warranty lapses at its end.
//
// A scope has one check in the background at a time. If the request needs a call anyway, its check
// shares that call. Otherwise it may wait for the checks of others; see check_gate.ts.
import type { StoredEntry } from "./check_coverage.ts";
import type { GateState } from "./scope_state.ts";
import type { Warranty } from "./warranty.ts";
import { stateOf } from "./vector_rule.ts";

const CHECK_BY_STATE = {
  wavering: "background",
  doubted: "blocking",
  expiring: "background",
  held: "none",
  rationed: "background",
  grace: "background",
  uncovered: "blocking",
  lapsed: "blocking",
} as const;

export type WarrantyState = keyof typeof CHECK_BY_STATE;

/** The entries that cannot simply hit. */
export interface Plan<Entry> {
  readonly state: WarrantyState;
  readonly call: "none" | "background" | "blocking";
  readonly retired: readonly Entry[];
  readonly doubted: readonly Entry[];
  /** The entries among which checks are chosen. */
  readonly due: readonly Entry[];
}

export interface Circumstances {
  /** Whether the request has to call the model for other inputs, or has done so. */
  readonly ownCall: "none" | "needed" | "made";
  /** An entry with a later date cannot be judged by its age, and is replaced. */
  readonly latestMs: number;
  readonly toleratesDoubt: boolean;
  /** Whether one match renews the warranty. Otherwise it lapses at the end of each period. */
  readonly mayRenew: boolean;
  /** Whether the last check of the scope's vectors has passed with the model that these name. */
  readonly isNameConfirmed: boolean;
  readonly gate: GateState;
}

export function planChecks<Entry extends StoredEntry>(
  warranty: Warranty,
  entries: readonly Entry[],
  circumstances: Circumstances,
): Plan<Entry> {
  const { ownCall, latestMs, gate } = circumstances;
  const groups = Object.groupBy(
    entries,
    ({ storedAtMs }) => storedAtMs > latestMs ? "retired" : stateOf(warranty.known, storedAtMs),
  );
  const { retired = [] } = groups;
  const { doubted = [], trusted = [] } = warranty.sinceMs > 0 ? groups : {};
  const unvouched = trusted.filter((entry) => !warranty.vouchesFor(entry));
  const due = unvouched.length > 0
    ? unvouched
    : trusted.filter((entry) => warranty.isExpiring(entry));
  const state = warrantyStateOf(warranty, { doubted, unvouched, due }, circumstances);
  const hasCall = ownCall !== "none" || retired.length > 0;
  const check = isSpared(state, circumstances) ? "none" : CHECK_BY_STATE[state];
  if (check === "blocking" || check === "background" && hasCall) {
    return { state, call: "blocking", retired, doubted, due };
  }
  if (check === "background" && !gate.isBusy) {
    return { state, call: "background", retired, doubted: doubted.slice(0, 1), due };
  }
  return { state, call: retired.length > 0 ? "blocking" : "none", retired, doubted: [], due: [] };
}

/** Whether these entries' model has been confirmed without a break, so that one match is enough. */
export function isUnbroken(
  warranty: Warranty,
  entries: readonly StoredEntry[],
  { isCounting }: Pick<GateState, "isCounting">,
  mayRenew: boolean,
): boolean {
  if (!mayRenew) return warranty.isValid;
  // An entry that a count has replaced says no more than it did then.
  return warranty.isRecent ||
    !isCounting && entries.every((entry) => warranty.vouchesFor(entry, warranty.recentSinceMs));
}

function warrantyStateOf(
  warranty: Warranty,
  { doubted, unvouched, due }: Record<"doubted" | "unvouched" | "due", readonly StoredEntry[]>,
  { gate, isNameConfirmed, toleratesDoubt, mayRenew }: Circumstances,
): WarrantyState {
  if (doubted.length > 0) {
    // The warranty may be that of a new model's entries.
    const isCovered = unvouched.length === 0 && doubted.every((it) => warranty.vouchesFor(it));
    return toleratesDoubt && warranty.isValid && isCovered ? "wavering" : "doubted";
  }
  const needsOneMatch: boolean = isUnbroken(warranty, due, gate, mayRenew);
  const isRenewable = mayRenew && gate.isSteady && needsOneMatch;
  if (unvouched.length === 0) return due.length > 0 && isRenewable ? "expiring" : "held";
  // Each document may have parameters of its own, such as its title, and so be a subject by itself.
  const unmarkedSinceMs = Math.max(warranty.dayOldBeforeMs, warranty.known.markedAtMs + 1);
  const hasOthersWarranty = isNameConfirmed && due.every((it) => it.storedAtMs >= unmarkedSinceMs);
  if (!gate.hasFreeChecks && (warranty.isValid || hasOthersWarranty)) return "rationed";
  const hadWarranty = !gate.hasFreeChecks && warranty.isRecent ||
    due.every((entry) => warranty.vouchesFor(entry, warranty.recentSinceMs));
  if (hadWarranty && isRenewable) return "grace";
  return needsOneMatch ? "uncovered" : "lapsed";
}

/** Whether a check is left out that the entries can do without. */
function isSpared(state: WarrantyState, { ownCall, gate }: Circumstances): boolean {
  // After the model's answer, another call would be one more than a direct connection makes.
  if (ownCall === "made") return state === "expiring" || state === "rationed";
  return state === "rationed" && !gate.isPaid;
}
