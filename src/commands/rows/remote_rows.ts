// Reads the rows of HMATRIX or HROWS from the shard groups that own their keys.
//
// The keys are sent in rounds, because every node and NATS hold copies of a forwarded reply, which
// no reservation covers.
import { slotOf } from "../../bytes/slots.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import type { KeyOwners } from "../services.ts";
import type { RowCall } from "./row_call.ts";
import type { RowOutput, RowPart } from "./row_output.ts";

/** The expected size of the replies of one round. */
const ROUND_BYTES = 1_048_576;
/** Splitting this many keys takes a few milliseconds. */
const ROUND_KEYS_MAX = 4096;
const UNKNOWN_COMMAND = "ERR unknown command";
const OLDER_OWNER =
  "ERR a key's shard group runs a version without HMATRIX and HROWS: finish the upgrade first";

/** Returns null, or an error. */
export function* readRemoteRows(
  owners: KeyOwners,
  call: RowCall,
  output: RowOutput,
): WaitingWork<string | null> {
  const { text, keys: { starts, ends }, keyCount } = call;
  for (let from = 0; from < keyCount;) {
    const refusal = yield* output.prepare(from);
    if (refusal !== null) return refusal;
    const wanted = Math.ceil(ROUND_BYTES / output.expectedRowBytes(from));
    const length = Math.min(wanted, ROUND_KEYS_MAX, keyCount - from);
    const first = from;
    const slots = Array.from(
      { length },
      (_, i) => slotOf(text, starts[first + i], ends[first + i]),
    );
    const indexesOf = (keys: readonly number[]): number[] => keys.map((key) => first + key);
    const parts: RowPart[] = [];
    const failure = yield* resultOf(owners.read(
      slots,
      (keys) => call.argumentsFor(indexesOf(keys)),
      (reply, keys) => parts.push({ reply, indexes: indexesOf(keys) }),
    ));
    if (failure !== null) return failure.startsWith(UNKNOWN_COMMAND) ? OLDER_OWNER : failure;
    const error = (yield* output.prepare(from)) ??
      (yield* output.addParts(parts, from, from + length));
    if (error !== null) return error;
    from += length;
  }
  return null;
}
