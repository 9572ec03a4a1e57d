// One operation of the model proxy on a list of keys. Any node can run it, also without a proxy.
import { VERSIONS_KEY } from "../../process/shared_versions.ts";
import type { ProxyVerb } from "../../session.ts";

export type Bytes = Uint8Array<ArrayBuffer>;

export interface Allocator {
  allocate(lengthBytes: number): Bytes;
}

export interface EntryTask {
  readonly verb: ProxyVerb;
  readonly keys: readonly string[];
  readonly allowsReplica?: boolean;
  /** The token of each key's lease, for an update or a write. For `extend`, its new expiry time. */
  readonly tokens?: readonly number[] | undefined;
  /** The values of a write. One that has to wait is encoded again. */
  readonly entries?: { readonly ttlMs: number; encode(key: string, memory: Allocator): Uint8Array };
  /** The memory of a read. `leftBytes` is negative once a value has not fitted. */
  readonly space?: { readonly memory: Allocator; leftBytes: number };
}

/**
 * The reply for one key. An error is `moved` if another node may serve the key, and otherwise
 * `failed`.
 */
export type EntryReply = Bytes | string | number | null;

/** The command that runs for each key; see also `commands/leases/proxy_leases.ts`. */
export const COMMAND_OF: Readonly<Record<ProxyVerb, string>> = {
  lookup: "GET",
  read: "GET",
  write: "SET",
  extend: "PEXPIREAT",
  delete: "DEL",
  vacant: "GETLEASE",
  shared: "GETLEASE",
  exclusive: "GETLEASE",
  wait: "GETLEASE",
  renew: "LEASE",
  progress: "LEASE",
  suspend: "LEASE",
  release: "LEASE",
  interrupt: "LEASE",
};

/**
 * Whether a primary at level QUORUM must confirm the task through its replication log. Entries are
 * read as on a replica, and the leases of keys are not replicated.
 */
export function needsLog({ verb, keys }: EntryTask): boolean {
  return verb === "write" || verb === "extend" || verb === "delete" || keys[0] === VERSIONS_KEY;
}

/** The reply to a claim is the lease's token, plus this much for each rival. */
export const PER_RIVAL = 2 ** 32;

/** Returns the task that gives up the leases that these replies grant, if any. */
export function releaseOf({ verb, keys }: EntryTask, replies: readonly EntryReply[]): EntryTask {
  const isClaim = COMMAND_OF[verb] === "GETLEASE";
  const tokens = replies.map((reply) => typeof reply === "number" ? reply % PER_RIVAL : 0);
  return { verb: "release", keys: isClaim ? keys.slice(0, tokens.length) : [], tokens };
}
