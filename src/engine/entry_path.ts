// The entry paths by which a command reaches admission.

/** Sent by a client over any protocol, or forwarded by another node. */
export const FROM_CLIENT = 0;
/** Sent between MULTI and EXEC, to be queued. */
export const QUEUEING = 1;
/** Queued earlier, and now run by EXEC. */
export const IN_EXEC = 2;
/** Called by a script or function. */
export const IN_SCRIPT = 3;
/** Run for a blocked client, by the worker that changed the key. */
export const UNBLOCKING = 4;

export type EntryPath =
  | typeof FROM_CLIENT
  | typeof QUEUEING
  | typeof IN_EXEC
  | typeof IN_SCRIPT
  | typeof UNBLOCKING;
