// What any worker may ask of the first one, which manages the files of tables.
import type { SlotRange } from "../../bytes/slots.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { Services } from "../services.ts";

/** Syncing or reading in a large file takes minutes on a slow disk. */
const TIMEOUT_MS = 3_600_000;

export interface FileOrder {
  readonly fileName: string;
  readonly bytes: number;
}

/** The file of a version that a manifest names, or is about to name. */
export interface VersionFile {
  readonly name: string;
  readonly id: string;
  readonly bytes: number;
  /** Whether it is made resident in advance, if that fits. */
  readonly willBeServed: boolean;
}

/** What a node has made of the files that it was offered. */
export interface OfferState {
  /** Whether it has them all, or has given up. */
  readonly isSettled: boolean;
  /** Why it lacks one. */
  readonly problem: string | null;
}

/** A table as CLUSTER TABLES lists it. `lostNumber` is that of a version whose file no node has, or 0. */
export type ListedTable = [
  name: string,
  database: number,
  versionCount: number,
  bytes: number,
  lostNumber: number,
];

/** A file that no version names. */
export interface UnnamedFile {
  readonly table: string;
  readonly file: string;
  readonly bytes: number;
  /** Why it stays. */
  readonly reason: string;
}

/** What another node of a cluster may ask. */
export interface PeerCalls {
  /** Like `create()`, but it creates nothing. */
  checkSpace(bytes: number, droppableBytes: number): Promise<number>;
  /** Starts to download files from the storage of `group`. They stay for some seconds after each call. */
  takeOffer(files: readonly VersionFile[], group: number): Promise<OfferState>;
}

export interface FileCalls extends PeerCalls {
  /**
   * Reserves the disk's space for new files, creates them, and returns the space that is left. If they
   * fit only without `droppableBytes`, the result is negative, and nothing is created.
   */
  create(orders: readonly FileOrder[], droppableBytes: number): Promise<number>;
  /** Syncs a new file, and gives it its name. It may be repeated. */
  finish(fileName: string): Promise<void>;
  /** Whether another primary of a cluster has taken some or all writes of a load's file. */
  isLost(fileName: string): Promise<boolean>;
  /** Deletes a file that is not finished. */
  discard(fileName: string): Promise<void>;
  /** Prepares files for a switch, on all live nodes of the group. New ones first go to JetStream. */
  publish(files: readonly VersionFile[], areNew: boolean): Promise<void>;
  /** Resolves once all workers know that a file is damaged. */
  noteBadPage(fileName: string): Promise<void>;
  /** Keeps all finished files for this long from now, so that a backup can read those of its point in time. */
  pinForBackup(id: string, durationMs: number): Promise<void>;
  listUnnamed(): Promise<UnnamedFile[]>;
  /** Offers the files of these slots to another group. Resolves to true if that has them all. */
  offerSlots(slots: readonly SlotRange[], group: number): Promise<boolean>;
  list(): Promise<ListedTable[]>;
  /** Resolves once all workers have a file's long index. */
  shareIndex(fileName: string): Promise<void>;
  /** Rewrites all files that have erased rows. */
  rewrite(): Promise<void>;
}

export interface ManagerCalls extends FileCalls {
  /** Reads the manifests again, and deletes the files that they no longer name. */
  update(): Promise<void>;
  /** Like `update()`, but it does not wait for the deletions. */
  follow(): Promise<void>;
  /**
   * Resolves once a table is no longer being converted, and none of its files is being downloaded.
   * Rejects if its conversion has failed. `database` is its number as clients see it.
   */
  settle(database: number, name: string): Promise<void>;
  /** Deletes the strings of a table that has been dropped. */
  sweep(database: number, name: string): Promise<void>;
}

export interface ManagerRequest {
  readonly call: keyof ManagerCalls;
  readonly args: readonly unknown[];
}

export type ManagerAnswer = { readonly result: unknown } | {
  readonly error: string;
  readonly code?: string;
};

const NO_ANSWER: ManagerAnswer = { error: "the first worker did not answer" };
/** Each worker's pending requests, by their JSON. */
const sharedRequests = new WeakMap<Services, Map<string, Promise<void>>>();

/** Like `askManager()`, for what many clients may need at once. They share a pending request. */
export function askManagerOnce<Call extends "shareIndex" | "settle" | "noteBadPage">(
  services: Services,
  call: Call,
  ...args: Parameters<ManagerCalls[Call]>
): Promise<void> {
  const requests = sharedRequests.getOrInsertComputed(services, () => new Map());
  const key = JSON.stringify([call, args]);
  return requests.getOrInsertComputed(
    key,
    () => askManager(services, call, ...args).finally(() => requests.delete(key)),
  );
}

/** Rejects with a `TableError`. */
export async function askManager<Call extends keyof ManagerCalls>(
  { bus }: Pick<Services, "bus">,
  call: Call,
  ...args: Parameters<ManagerCalls[Call]>
): Promise<Awaited<ReturnType<ManagerCalls[Call]>>> {
  const [answer = NO_ANSWER] = await bus
    .ask<ManagerAnswer>("table-manager", { call, args }, TIMEOUT_MS)
    .catch(({ message }: Error): ManagerAnswer[] => [{ error: message }]);
  if ("error" in answer) throw new TableError(answer.error, answer.code);
  return answer.result as Awaited<ReturnType<ManagerCalls[Call]>>;
}
