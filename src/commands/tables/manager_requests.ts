// What any worker may ask of the first one, which manages the files of tables.
import { TableError } from "../../tables/table_error.ts";
import type { Services } from "../services.ts";

/** Syncing or reading in a large file takes minutes on a slow disk. */
const TIMEOUT_MS = 3_600_000;

export interface FileOrder {
  readonly fileName: string;
  readonly bytes: number;
}

export interface ManagerCalls {
  /**
   * Reserves the disk's space for new files, creates them, and returns the space that is left. If they
   * fit only without `droppableBytes`, the result is negative, and nothing is created.
   */
  create(orders: readonly FileOrder[], droppableBytes: number): Promise<number>;
  /** Syncs a new file, and gives it its name. It may be repeated. */
  finish(fileName: string): Promise<void>;
  /** Deletes a file that is not finished. */
  discard(fileName: string): Promise<void>;
  /** Makes a version resident before it is served, if that fits. */
  readIn(fileName: string): Promise<void>;
  /** Resolves once all workers have a file's long index. */
  shareIndex(fileName: string): Promise<void>;
  /** Reads the manifests again, and deletes the files that they no longer name. */
  update(): Promise<void>;
  /** Rewrites all files that have erased rows. */
  rewrite(): Promise<void>;
  /** Keeps all finished files until `release()`, so that a backup can read those of its point in time. */
  hold(): Promise<void>;
  release(): Promise<void>;
}

export interface ManagerRequest {
  readonly call: keyof ManagerCalls;
  readonly args: readonly unknown[];
}

export type ManagerAnswer = { readonly result: unknown } | { readonly error: string };

/** Rejects with a `TableError`. */
export async function askManager<Call extends keyof ManagerCalls>(
  { bus }: Pick<Services, "bus">,
  call: Call,
  ...args: Parameters<ManagerCalls[Call]>
): Promise<Awaited<ReturnType<ManagerCalls[Call]>>> {
  const [answer = { error: "the first worker did not answer" }] = await bus
    .ask<ManagerAnswer>("table-manager", { call, args }, TIMEOUT_MS)
    .catch(({ message }: Error) => [{ error: message }]);
  if ("error" in answer) throw new TableError(answer.error);
  return answer.result as Awaited<ReturnType<ManagerCalls[Call]>>;
}
