// The choice of a reservation under a commit limit.
import assert from "node:assert/strict";
import {
  chooseReservation,
  maxmemoryCeiling,
  type ReservationRequest,
} from "../../../src/config/reservation.ts";

const GIB = 2 ** 30;

/** Asks for 8 GiB where a reservation takes six times maxmemory, or twice if it is compact. */
function choose(limitBytes: number, request: Partial<ReservationRequest> = {}) {
  return chooseReservation({
    maxmemoryBytes: 8 * GIB,
    isDefault: false,
    loadBytes: 0,
    committedFromBytes: null,
    bytesOf: ({ maxmemoryBytes, isCompact, loadBytes }) =>
      Math.max(maxmemoryBytes, loadBytes) * (isCompact ? 2 : 6),
    isGranted: (bytes) => bytes <= limitBytes,
    ...request,
  });
}

function granted(...args: Parameters<typeof choose>) {
  const chosen = choose(...args);
  assert.ok("ok" in chosen);
  return { ...chosen.ok, ceiling: maxmemoryCeiling(chosen.ok), notice: chosen.notice };
}

Deno.test("chooseReservation() leaves room to double maxmemory where the system grants it", () => {
  const { ceiling, notice } = granted(Infinity);
  assert.deepEqual([ceiling, notice], [16 * GIB, null]);
});

Deno.test("chooseReservation() sacrifices growth before it lowers maxmemory", () => {
  const { maxmemoryBytes, ceiling, notice } = granted(16 * GIB, { isDefault: true });
  assert.deepEqual([maxmemoryBytes, ceiling], [8 * GIB, 8 * GIB]);
  assert.match(notice!, /maxmemory is 8 GiB, and CONFIG SET cannot raise it/);
});

Deno.test("chooseReservation() lowers a default maxmemory, and never a given one", () => {
  assert.match(granted(15 * GIB, { isDefault: true }).notice!, /is 7 GiB instead of 8 GiB/);
  const refused = choose(15 * GIB);
  assert.ok("error" in refused);
  assert.match(refused.error, /^cannot reserve 16 GiB of address space for --maxmemory 8 GiB/);
  assert.ok("error" in choose(0, { isDefault: true }));
});

Deno.test("chooseReservation() makes room for large data files if it can, and starts if it cannot", () => {
  assert.equal(granted(40 * GIB, { loadBytes: 20 * GIB }).loadBytes, 20 * GIB);
  assert.equal(granted(16 * GIB, { loadBytes: 20 * GIB }).loadBytes, 0);
});

Deno.test("where reservations are committed, a default takes at most half of the machine", () => {
  const committedFromBytes = 16 * GIB;
  const { maxmemoryBytes } = granted(Infinity, { committedFromBytes, isDefault: true });
  assert.ok(maxmemoryBytes <= 4 * GIB && maxmemoryBytes > 3 * GIB, `${maxmemoryBytes}`);
  assert.equal(granted(Infinity, { committedFromBytes }).ceiling, 8 * GIB);
});
