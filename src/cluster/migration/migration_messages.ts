// The messages between two groups' primaries during a slot migration.
//
//   request   JSON | for `put`: a newline and the piece
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import type { SlotRange } from "../../bytes/slots.ts";
import { decodeJson, encodeJson } from "../bigint_json.ts";

/** The most bytes that a request needs in addition to its piece. */
export const REQUEST_OVERHEAD_BYTES = 256;
const NEWLINE = 0x0a;

/** Identifies one attempt to move slots. Each attempt has a new `id`. */
export interface AttemptId {
  readonly id: string;
  /** The source group. */
  readonly from: number;
}

export interface MigrationAttempt extends AttemptId {
  readonly slots: readonly SlotRange[];
  readonly move: number;
}

export type MigrationRequest =
  /** Prepares the destination. No effect in the copy has a clock time before `oldestMs`. */
  | ({ readonly type: "begin"; readonly oldestMs: number } & MigrationAttempt)
  /** Delivers a piece of the copy. Pieces are numbered from 0. */
  | ({ readonly type: "put"; readonly piece: number; readonly bytes: Uint8Array } & AttemptId)
  /** The source has abandoned the attempt. */
  | ({ readonly type: "cancel" } & AttemptId)
  /**
   * The copy is complete, and the source no longer serves the slots. The source has expired its
   * keys up to the time `clockMs`.
   */
  | (
    & { readonly type: "take"; readonly pieces: number; readonly clockMs: number }
    & MigrationAttempt
  );

/**
 * After `take`, `declined` means that the slots will never be taken under that move number.
 * `retired` answers `begin` in a group that has been removed.
 */
export type MigrationResponse = "ok" | "taken" | "declined" | "retired";

export function encodeMigrationRequest(request: MigrationRequest): Uint8Array {
  if (request.type !== "put") return encodeJson(request);
  const { bytes, ...fields } = request;
  return joinBytes([encodeJson(fields), Uint8Array.of(NEWLINE), bytes]);
}

export function decodeMigrationRequest(bytes: Uint8Array): MigrationRequest {
  const end = bytes.indexOf(NEWLINE);
  if (end < 0) return decodeJson(bytes);
  const fields = decodeJson<MigrationRequest & { type: "put" }>(bytes.subarray(0, end));
  return { ...fields, bytes: bytes.subarray(end + 1) };
}
