// The times for which a client could not write, and how they compare with the recovery targets.
export const NODE_TARGET_MS = 5000;
export const NATS_TARGET_MS = 10_000;
/** If NATS's election uses up the target, writes must resume this soon after it. */
const AFTER_ELECTION_MS = 2000;
/** Without a leader for its metadata, NATS lets nobody read a stream. */
const ELECTION_LINE =
  /^\[\d+\] (\S+ \S+) .* (?:new stream leader for '.* > MAYFLY_main_\d+'|Self is new .* metadata leader)/gm;

export interface WriteGap {
  readonly ms: number;
  /** The part of the gap that passed until NATS had elected its leaders; 0 without an election. */
  readonly electionMs: number;
}

/** Returns the wall-clock times in a NATS server's log at which it won an election. */
export function parseElections(serverLog: string): number[] {
  return Array.from(serverLog.matchAll(ELECTION_LINE), ([, time]) => Date.parse(time));
}

export function gapBetween(fromMs: number, toMs: number, elections: readonly number[]): WriteGap {
  const electedAtMs = Math.max(fromMs, ...elections.filter((atMs) => atMs <= toMs));
  return { ms: toMs - fromMs, electionMs: electedAtMs - fromMs };
}

export function meetsTarget({ ms, electionMs }: WriteGap, targetMs: number): boolean {
  return ms <= Math.max(targetMs, electionMs + AFTER_ELECTION_MS);
}
