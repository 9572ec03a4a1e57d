// The rule by which an old entry hits, for vectors, answers and rows. The first row that applies counts.
//
// the request's entries without a lease       their check   reason
// -------------------------------------------------------------------------------------------------
// none, but a lease that noise has            background *  A model that repeats itself may have
// lengthened is one period old                              taken over.
// none                                        none
// any, while the model is down or hangs       background    No direct client would get an answer.
// in doubt after one vote, under a lease      background    An unsteady model has many such doubts.
// that noise has lengthened
// any that are in doubt                       blocking
// any, after three checks in this period,     background *  A job that runs newest first would never
// while other entries have a lease                          hit.
// have just lost it, under steady traffic     background    Only a request after a pause waits.
// any                                         blocking
//
// * If the hits have paid for it.
//
// A scope has one check in the background at a time. If the request needs a call anyway, its check
// shares that call, and no failure of the model excuses it. Nor does one excuse vectors that no check has
// covered for a day: a model that starts slowly may be a new one, and an index keeps its vectors for good.
import type { StoredEntry } from "./check_coverage.ts";
import type { CheckGate } from "./check_gate.ts";
import type { Lease } from "./lease.ts";
import { stateOf } from "./vector_rule.ts";

/** The entries that cannot simply hit. */
export interface Plan<Entry> {
  /** An `optional` call blocks the request, but the entries are served if it fails. */
  readonly call: "none" | "background" | "optional" | "required";
  readonly retired: readonly Entry[];
  readonly doubted: readonly Entry[];
  /** The entries among which checks are chosen. */
  readonly due: readonly Entry[];
  /** Whether another request's check may make this one unnecessary. */
  readonly mayWait?: true;
  /** Whether the hits have to pay for the checks. */
  readonly isPaid: boolean;
  /** Whether entries are served that no lease covers. */
  readonly hasUncovered: boolean;
}

export interface Circumstances {
  /** Whether the request has to call the model for other inputs. */
  readonly needsCall: boolean;
  readonly areChecksOn: boolean;
  /** Whether the entries that are in doubt or suspect must not be served, even if the model fails. */
  readonly isDoubtFirm: boolean;
  /** Whether the scope's last check has passed with the model that these entries name. */
  readonly isNameConfirmed: boolean;
  readonly gate: GateState;
}

export type GateState = Pick<
  CheckGate,
  "isSteady" | "isBusy" | "isExcused" | "hasFreeChecks" | "isPaid"
>;

/** A `paid` check runs in the background too. */
type Urgency = "none" | "background" | "paid" | "blocking";

export function planChecks<Entry extends StoredEntry>(
  lease: Lease,
  entries: readonly Entry[],
  circumstances: Circumstances,
): Plan<Entry> {
  const { needsCall, areChecksOn, isDoubtFirm, gate } = circumstances;
  const groups = Object.groupBy(entries, ({ storedAtMs }) => stateOf(lease.known, storedAtMs));
  const { retired = [] } = groups;
  const { doubted = [], trusted = [] } = areChecksOn ? groups : {};
  const due = trusted.filter((entry) => !lease.vouchesFor(entry));
  const hasDue = due.length + doubted.length > 0;
  const isRequired = needsCall || retired.length > 0 || doubted.length > 0 && isDoubtFirm;
  const isSuspect = isDoubtFirm && due.some((entry) => lease.suspects(entry));
  const isExcused = gate.isExcused && !isRequired && !isSuspect;
  const urgency = hasDue && isExcused
    ? "background"
    : urgencyOf(lease, due, doubted, circumstances);
  const sampled = hasDue ? due : trusted.slice(0, 1);
  const plan = { retired, doubted, due: sampled, isPaid: urgency === "paid", hasUncovered: false };
  const isIdle = urgency === "none" || sampled.length + doubted.length === 0;
  if (!isIdle && isRequired) return { ...plan, call: "required" };
  if (urgency === "blocking") {
    return { ...plan, call: isSuspect ? "required" : "optional", mayWait: true };
  }
  if (!isIdle && !gate.isBusy) {
    return { ...plan, call: "background", doubted: doubted.slice(0, 1), hasUncovered: hasDue };
  }
  const call = retired.length > 0 ? "required" : "none";
  return { call, retired, doubted: [], due: [], isPaid: false, hasUncovered: hasDue };
}

function urgencyOf(
  lease: Lease,
  due: readonly StoredEntry[],
  doubted: readonly StoredEntry[],
  { gate, isNameConfirmed, isDoubtFirm }: Circumstances,
): Urgency {
  const ifPaid = gate.isPaid ? "paid" : "none";
  const isTolerant = !isDoubtFirm && lease.isValid && lease.sinceMs < lease.periodStartMs;
  if (doubted.length > 0) return isTolerant && due.length === 0 ? "background" : "blocking";
  if (due.length === 0) return lease.stage === "aged" ? ifPaid : "none";
  // Each document may have parameters of its own, such as its title, and so be a subject by itself.
  const unmarkedSinceMs = Math.max(lease.dayOldBeforeMs, lease.known.markedAtMs + 1);
  const hasOthersLease = isNameConfirmed && due.every((it) => it.storedAtMs >= unmarkedSinceMs);
  if (!gate.hasFreeChecks && (lease.isValid || hasOthersLease)) return ifPaid;
  const isLate = !gate.hasFreeChecks && lease.stage === "recent" ||
    due.every((entry) => lease.vouchesFor(entry, lease.recentSinceMs));
  return isLate && gate.isSteady ? "background" : "blocking";
}
