// What the primaries of two groups say to each other while slots move.
import type { SlotRange } from "../../bytes/slots.ts";
import { decodeJson, encodeJson } from "../bigint_json.ts";

/** Which slots move, from which group, by which number; `id` is another one for each attempt. */
export interface SlotAttempt {
  readonly id: string;
  readonly from: number;
  readonly slots: readonly SlotRange[];
  readonly move: number;
}

export type SlotQuestion =
  /** Make ready for the slots' keys. */
  | ({ readonly type: "begin" } & SlotAttempt)
  /** Some of them; pieces are numbered from 0 on. */
  | {
    readonly type: "put";
    readonly id: string;
    readonly piece: number;
    readonly bytes: Uint8Array;
  }
  /** All is there, and the giver no longer serves them. */
  | ({ readonly type: "take"; readonly pieces: number } & SlotAttempt);

/** `declined` after `take`: the group has not taken the slots, and never will by that number. */
export type SlotAnswer = "ok" | "taken" | "declined";

/** What a piece is found by is a text itself. */
export function encodeQuestion(question: SlotQuestion): Uint8Array {
  if (question.type !== "put") return encodeJson(question);
  return encodeJson({ ...question, bytes: new TextDecoder().decode(question.bytes) });
}

export function decodeQuestion(bytes: Uint8Array): SlotQuestion {
  const question = decodeJson<SlotQuestion>(bytes);
  if (question.type !== "put") return question;
  return { ...question, bytes: new TextEncoder().encode(question.bytes as unknown as string) };
}
