// The requests of a primary's table manager to that of another node.
//
//   request   TABLE-MANAGER | a `ManagerRequest` as JSON
//   reply     a `ManagerAnswer` as JSON
import { latin1 } from "../../bytes/latin1.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { Services } from "../services.ts";
import { askManager, type ManagerAnswer, type PeerCalls } from "./manager_requests.ts";

const NAME = "TABLE-MANAGER";
/** A node that is silent for longer has missed its heartbeats too. */
const TIMEOUT_MS = 1500;
const OPENING_BRACE = 123;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** A node of any group. */
export interface Peer {
  readonly group: number;
  readonly inbox: string;
}

/** Resolves to null if the node does not answer. Rejects with a `TableError`. */
export async function askPeer<Call extends keyof PeerCalls>(
  { shardGroups }: Services,
  { group, inbox }: Peer,
  call: Call,
  ...args: Parameters<PeerCalls[Call]>
): Promise<Awaited<ReturnType<PeerCalls[Call]>> | null> {
  const words = [NAME, JSON.stringify({ call, args })].map((text) => encoder.encode(text));
  const how = { inbox, timeoutMs: TIMEOUT_MS, isRead: true };
  const reply = await shardGroups!.send(group, words, how);
  if (reply?.[0] !== OPENING_BRACE) return null;
  const answer: ManagerAnswer = JSON.parse(decoder.decode(reply));
  if ("error" in answer) throw new TableError(answer.error);
  return answer.result as Awaited<ReturnType<PeerCalls[Call]>>;
}

export function isPeerRequest(args: readonly Uint8Array[]): boolean {
  return args[0].length === NAME.length && latin1(args[0]) === NAME;
}

export async function answerPeer(
  services: Services,
  words: readonly Uint8Array[],
): Promise<Uint8Array> {
  const { call, args } = JSON.parse(decoder.decode(words[1]));
  const answer: ManagerAnswer = await askManager(
    services,
    call as keyof PeerCalls,
    ...args as never,
  )
    .then((result) => ({ result }), ({ message }: Error) => ({ error: message }));
  return encoder.encode(JSON.stringify(answer));
}
