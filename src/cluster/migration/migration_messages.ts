// The messages between two groups' primaries during a slot migration.
import type { SlotRange } from "../../bytes/slots.ts";
import { decodeJson, encodeJson } from "../bigint_json.ts";

/** One attempt to move slots. Each attempt has a new `id`. */
export interface MigrationAttempt {
  readonly id: string;
  readonly from: number;
  readonly slots: readonly SlotRange[];
  readonly move: number;
}

export type MigrationRequest =
  /** Prepares the destination for the keys. */
  | ({ readonly type: "begin" } & MigrationAttempt)
  /** Delivers a piece of the copy. Pieces are numbered from 0. */
  | {
    readonly type: "put";
    readonly id: string;
    readonly piece: number;
    readonly bytes: Uint8Array;
  }
  /** The copy is complete, and the source no longer serves the slots. */
  | ({ readonly type: "take"; readonly pieces: number } & MigrationAttempt);

/** After `take`, `declined` means that the slots will never be taken under that move number. */
export type MigrationResponse = "ok" | "taken" | "declined";

/** A piece's `bytes` are its manifest, which is text. */
export function encodeMigrationRequest(request: MigrationRequest): Uint8Array {
  if (request.type !== "put") return encodeJson(request);
  return encodeJson({ ...request, bytes: new TextDecoder().decode(request.bytes) });
}

export function decodeMigrationRequest(bytes: Uint8Array): MigrationRequest {
  const request = decodeJson<MigrationRequest>(bytes);
  if (request.type !== "put") return request;
  return { ...request, bytes: new TextEncoder().encode(request.bytes as unknown as string) };
}
