// Chooses how much address space to reserve at startup, given what the system grants. Pure: sizes
// and probes are arguments.
//
// Reserved pages cost nothing until they are used, unless the system enforces a commit limit:
// Windows always does, Linux under `ulimit -d` or `vm.overcommit_memory=2`.
import { CACHE_BYTES_MIN } from "./memory_budget.ts";
import { formatMemorySize } from "./memory_size.ts";

export interface Reservation {
  readonly maxmemoryBytes: number;
  /** If true, CONFIG SET cannot raise maxmemory above its value at startup. */
  readonly isCompact: boolean;
  /**
   * The size of the data files. Space for that much data is reserved even if it exceeds maxmemory.
   */
  readonly loadBytes: number;
}

export interface ReservationRequest {
  readonly maxmemoryBytes: number;
  /** True if the user gave no --maxmemory, so that it may be lowered. */
  readonly isDefault: boolean;
  readonly loadBytes: number;
  /** The machine's memory if reserved pages count against a commit limit, otherwise null. */
  readonly committedFromBytes: number | null;
  bytesOf(reservation: Reservation): number;
  /** Returns whether the system would grant `bytes` and still leave the runtime its share. */
  isGranted(bytes: number): boolean;
}

/**
 * CONFIG SET can raise maxmemory to this multiple of its value at startup, unless the reservation
 * is compact.
 */
const GROWTH_FACTOR_MAX = 2;
/** A default maxmemory that does not fit shrinks in steps of this factor. */
const SHRINK_FACTOR = 7 / 8;
/**
 * If reserved pages count against a commit limit, a default maxmemory may reserve at most this
 * fraction of the machine's memory.
 */
const COMMITTED_FRACTION_MAX = 1 / 2;

/**
 * Returns the largest reservation that the system grants, with a notice for the server log if it is
 * smaller than usual.
 */
export function chooseReservation(
  request: ReservationRequest,
): { readonly ok: Reservation; readonly notice: string | null } | { readonly error: string } {
  const { maxmemoryBytes, committedFromBytes, bytesOf, isGranted } = request;
  const all = candidates(request);
  const share = (committedFromBytes ?? Infinity) * COMMITTED_FRACTION_MAX;
  // An explicit maxmemory is never lowered. A default maxmemory must fit in `share`. The extra
  // reservation for loading the data files is not counted, because it should not lower maxmemory.
  const isAcceptable = (each: Reservation) =>
    (!request.isDefault && each.isCompact) || each === all.at(-1) ||
    bytesOf({ ...each, loadBytes: 0 }) <= share;
  const ok = all.find((each) => isAcceptable(each) && isGranted(bytesOf(each)));
  if (ok === undefined) return { error: reservationError(all.at(-1)!, bytesOf(all.at(-1)!)) };
  if (!ok.isCompact) return { ok, notice: null };
  const size = formatMemorySize(ok.maxmemoryBytes);
  const lowered = ok.maxmemoryBytes === maxmemoryBytes
    ? ""
    : ` instead of ${formatMemorySize(maxmemoryBytes)}`;
  return {
    ok,
    notice:
      `the system limits reserved memory: maxmemory is ${size}${lowered}, and CONFIG SET cannot raise it`,
  };
}

/** Returns the highest maxmemory that CONFIG SET can apply. */
export function maxmemoryCeiling({ maxmemoryBytes, isCompact }: Reservation): number {
  return isCompact ? maxmemoryBytes : maxmemoryBytes * GROWTH_FACTOR_MAX;
}

export function reservationError({ maxmemoryBytes }: Reservation, bytes: number): string {
  return `cannot reserve ${formatMemorySize(bytes)} of address space for --maxmemory ${
    formatMemorySize(maxmemoryBytes)
  }: ` +
    "choose a smaller --maxmemory, or raise the limit (ulimit -d, ulimit -v, vm.overcommit_memory, or the page file on Windows)";
}

/** Returns the possible reservations in order of preference. */
function candidates({ maxmemoryBytes, isDefault, loadBytes }: ReservationRequest): Reservation[] {
  const sizes = [maxmemoryBytes];
  while (isDefault && sizes.at(-1)! > CACHE_BYTES_MIN) {
    sizes.push(Math.max(CACHE_BYTES_MIN, Math.floor(sizes.at(-1)! * SHRINK_FACTOR)));
  }
  // Fall back to reserving nothing extra for the data files. The files are often several times
  // larger than their data, so the data may still fit.
  const loads = loadBytes === 0 ? [0] : [loadBytes, 0];
  return [
    { maxmemoryBytes, isCompact: false, loadBytes },
    ...sizes.flatMap((maxmemoryBytes) =>
      loads.map((loadBytes) => ({ maxmemoryBytes, isCompact: true, loadBytes }))
    ),
  ];
}
