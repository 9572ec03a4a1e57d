// Reads the rows of HMATRIX, HROWS or VECGET from the shard groups that own their keys.
//
// The keys are sent in rounds, because every node and NATS hold copies of a forwarded reply, which
// no reservation covers.
import { freeMessage } from "../../bytes/mapped_bytes.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import type { KeyOwners } from "../services.ts";
import type { RowOutput, RowPart } from "./row_output.ts";

/** The expected size of the replies of one round. */
const ROUND_BYTES = 1_048_576;
/** Splitting this many keys takes a few milliseconds. */
const ROUND_KEYS_MAX = 4096;

/** A read that can be repeated for any part of its keys. */
export interface SplittableCall {
  readonly keyCount: number;
  slotAt(index: number): number;
  argumentsFor(indexes: readonly number[]): Uint8Array[];
}

/** Returns null, or an error. */
export function* readRemoteRows(
  owners: KeyOwners,
  call: SplittableCall,
  output: Pick<RowOutput, "prepare" | "expectedRowBytes" | "addParts">,
): WaitingWork<string | null> {
  const { keyCount } = call;
  for (let from = 0; from < keyCount;) {
    const refusal = yield* output.prepare(from);
    if (refusal !== null) return refusal;
    const wanted = Math.ceil(ROUND_BYTES / output.expectedRowBytes(from));
    const length = Math.min(wanted, ROUND_KEYS_MAX, keyCount - from);
    const first = from;
    const slots = Array.from({ length }, (_, i) => call.slotAt(first + i));
    const indexesOf = (keys: readonly number[]): number[] => keys.map((key) => first + key);
    const parts: RowPart[] = [];
    const failure = yield* resultOf(owners.read(
      slots,
      (keys) => call.argumentsFor(indexesOf(keys)),
      (reply, keys) => parts.push({ reply, indexes: indexesOf(keys) }),
    ));
    if (failure !== null) return failure;
    const error = (yield* output.prepare(from)) ??
      (yield* output.addParts(parts, from, from + length));
    for (const { reply } of parts) freeMessage(reply);
    if (error !== null) return error;
    from += length;
  }
  return null;
}
