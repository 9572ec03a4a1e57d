// The rule for a watch on a list of models: when a worker polls, waits for a poll, or pauses.
//
// state        event                                    polls  waits      next state
// -------------------------------------------------------------------------------------------------
// any          a request, at an age below 1.75 s        no     no         the same
// any          a request, at an age below 3.5 s         yes    no         the same
// any          a request, at a higher age               yes    see (1)    the same
// prompt       new credentials after a refusal          yes    2.5 s      the same
// not prompt   new credentials after a refusal          yes    see (1)    the same
// not stalled  an answer of an unlisted model           yes    0.5 s      the same
// stalled      an answer of an unlisted model           yes    no         the same
// any          a change of a model through the proxy    yes    fully      the same
// any          a sweep after a doubt, or to repeat      yes    no         the same
// any          a wait of 2.5 s is in vain                                 stalled
// prompt       a poll has run for 1 s                                     lagging
// stalled      a poll fails                                               the same
// any other    a poll ends within 1 s, or later                           prompt, or lagging
// any          a poll shows that there is no list                         paused; see (2)
// paused       any                                      no     no         prompt, in the end
//
// The age counts from the start of this worker's last poll. A worker joins its running poll. It skips
// a poll if another worker's has begun within 0.9 s and has succeeded, and counts that as its own.
//
// (1) Requests wait only during the 2.5 s after idle time, in which no worker had a request or ended
//     a poll. Otherwise only a slow server makes a list that old. The policy says how much idle time
//     counts, and shortens the wait for a stalled server.
// (2) The policy says after which answers, for how long, and whether the watch ends.
//
// While polls take under 1 s, no request uses a list that is 5 s old. After idle time its age is at
// most 0.9 + 3.5 s, and otherwise 0.9 + 1.75 + IDLE_MS_MAX + 1 s.

/** What the records say: nothing, that models were listed once, or that some are listed now. */
export type Listing = "none" | "former" | "current";
export type Pace = "prompt" | "lagging" | "stalled";

/** An `overtaken` poll has given way to another worker's, and a `foreign` list is another server's. */
export type PollOutcome = "listed" | "overtaken" | "failed" | "refused" | "missing" | "foreign";

/** A `sign` shows the server's kind. A `doubt` is a fresh answer, or a possible change. */
export type WatchEvent =
  | "sign"
  | "doubt"
  | "request"
  | "untriedCredentials"
  | "unlistedModel"
  | "change"
  | "sweep"
  | "waitInVain"
  | PollOutcome;

/** What differs between the kinds of servers. */
export interface PollPolicy {
  /** The idle time after which requests wait. With 0, they always do. */
  readonly idleMs: Readonly<Record<Pace, number>>;
  readonly stalledWaitMs: number;
  /** Whether sweeps repeat a failed poll, and let an unlisted model cause another. */
  readonly repeatsPolls: boolean;
  readonly pauseMs: Readonly<Record<Listing, Partial<Record<PollOutcome, number>>>>;
  /** Whether a pause ends the watch, so that the server has to be recognized again. */
  readonly endsWithPause: boolean;
}

/** One worker's state. Its times are monotonic, except `doubtedAtMs`. */
export interface WatchState {
  readonly hasSign: boolean;
  readonly pace: Pace;
  /** Whether the next sweep repeats the last poll. */
  readonly isRepeatDue: boolean;
  /** The start of the last poll that has ended or was skipped. */
  readonly triedAtMs: number;
  /** The start of the running poll, or null. */
  readonly runningSinceMs: number | null;
  readonly pausedUntilMs: number;
  /** The Unix time of the last doubt, or 0. */
  readonly doubtedAtMs: number;
}

/** The Unix times that all workers share. Each is 0 until its first event. */
export interface SharedTimes {
  /** The start of the last successful poll. */
  readonly polledAtMs: number;
  /** The last request, or the last end of a poll. */
  readonly activeAtMs: number;
  /** The last end of idle time. */
  readonly resumedAtMs: number;
}

export interface WatchFacts extends SharedTimes {
  readonly nowMs: number;
  readonly unixMs: number;
  readonly listing: Listing;
}

export interface WatchStep {
  readonly state: WatchState;
  /** Whether to start a poll, or to join the running one. */
  readonly polls: boolean;
  /** How long the event's client waits for that poll. */
  readonly waitMs: number;
  /** Whether the event ends idle time. */
  readonly resumes?: boolean;
  /** Whether the event ends the watch. */
  readonly ends?: boolean;
}

export const WAIT_MS_MAX = 2500;
export const AGE_MS_MAX = 3500;
/** The most idle time that needs no wait, because the list stays recent enough without one. */
export const IDLE_MS_MAX = 1250;
const SHARED_MS = 900;
const PROMPT_MS_MAX = 1000;
const ANSWER_WAIT_MS_MAX = 500;

export const FIRST_STATE: WatchState = {
  hasSign: false,
  pace: "prompt",
  isRepeatDue: false,
  triedAtMs: -Infinity,
  runningSinceMs: null,
  pausedUntilMs: 0,
  doubtedAtMs: 0,
};

/** Returns what a worker does about an event, and its next state. */
export function applyEvent(
  state: WatchState,
  event: WatchEvent,
  facts: WatchFacts,
  policy: PollPolicy,
): WatchStep {
  switch (event) {
    case "sign": {
      const hasEnded = policy.endsWithPause && facts.nowMs < state.pausedUntilMs;
      return withoutPoll(hasEnded ? state : { ...state, hasSign: true });
    }
    case "doubt":
      return withoutPoll({ ...state, doubtedAtMs: facts.unixMs });
    case "request":
    case "untriedCredentials":
      return afterRequest(state, event === "untriedCredentials", facts, policy);
    case "unlistedModel":
      return withPoll(state, state.pace === "stalled" ? 0 : ANSWER_WAIT_MS_MAX, facts, policy);
    case "change":
      return withPoll(state, Infinity, facts, policy);
    case "sweep":
      return state.isRepeatDue || state.doubtedAtMs > facts.polledAtMs
        ? withPoll(state, 0, facts, policy)
        : withoutPoll(state);
    case "waitInVain":
      return withoutPoll({ ...state, pace: "stalled" });
    default:
      return afterPoll(state, event, facts, policy);
  }
}

/** Whether the records, or a poll of any worker, show that the server is of the policy's kind. */
export function isProven(listing: Listing, polledAtMs: number, policy: PollPolicy): boolean {
  return policy.endsWithPause ? listing === "current" : listing !== "none" || polledAtMs > 0;
}

function afterRequest(
  state: WatchState,
  isUntried: boolean,
  facts: WatchFacts,
  policy: PollPolicy,
): WatchStep {
  const { nowMs, unixMs } = facts;
  const pace = paceAt(state, nowMs);
  const ageMs = nowMs - state.triedAtMs;
  // The system's clock may have been set back.
  const resumes = Math.abs(unixMs - facts.activeAtMs) >= policy.idleMs[pace];
  if (ageMs < AGE_MS_MAX / 2 && !isUntried) return { state, polls: false, waitMs: 0, resumes };
  const isFirst = resumes || isUntried && pace === "prompt";
  const passedMs = isFirst ? 0 : Math.abs(unixMs - facts.resumedAtMs);
  const leftMs = (pace === "stalled" ? policy.stalledWaitMs : WAIT_MS_MAX) - passedMs;
  const waitMs = ageMs >= AGE_MS_MAX || isUntried ? Math.max(0, leftMs) : 0;
  return { ...withPoll(state, waitMs, facts, policy), resumes };
}

/** A running poll shows that the server lags before it ends. */
function paceAt({ pace, runningSinceMs }: WatchState, nowMs: number): Pace {
  const isLate = runningSinceMs !== null && nowMs - runningSinceMs >= PROMPT_MS_MAX;
  return pace === "prompt" && isLate ? "lagging" : pace;
}

function withoutPoll(state: WatchState): WatchStep {
  return { state, polls: false, waitMs: 0 };
}

function withPoll(
  state: WatchState,
  waitMs: number,
  { nowMs, unixMs, polledAtMs, listing }: WatchFacts,
  policy: PollPolicy,
): WatchStep {
  if (state.runningSinceMs !== null) return { state, polls: true, waitMs };
  const isPaused = nowMs < state.pausedUntilMs && !isProven(listing, polledAtMs, policy);
  const isShared = polledAtMs > state.doubtedAtMs && Math.abs(unixMs - polledAtMs) < SHARED_MS;
  return isPaused || isShared
    ? withoutPoll({ ...state, pace: "prompt", isRepeatDue: false, triedAtMs: nowMs })
    : { state: { ...state, runningSinceMs: nowMs }, polls: true, waitMs };
}

function afterPoll(
  state: WatchState,
  outcome: PollOutcome,
  { nowMs, listing }: WatchFacts,
  policy: PollPolicy,
): WatchStep {
  const triedAtMs = state.runningSinceMs!;
  const staysStalled = state.pace === "stalled" && outcome === "failed";
  const pace = staysStalled ? "stalled" : nowMs - triedAtMs < PROMPT_MS_MAX ? "prompt" : "lagging";
  const isRepeatDue = outcome === "overtaken" || outcome === "failed" && policy.repeatsPolls;
  const ended: WatchState = { ...state, pace, isRepeatDue, triedAtMs, runningSinceMs: null };
  if (outcome === "listed" || isRepeatDue) return withoutPoll(ended);
  // From here on, only requests cause further polls.
  const pauseMs = policy.pauseMs[listing][outcome];
  if (pauseMs === undefined) return withoutPoll({ ...ended, doubtedAtMs: 0 });
  const ends = policy.endsWithPause;
  const hasSign = state.hasSign && !ends;
  const paused = { ...ended, doubtedAtMs: 0, pausedUntilMs: nowMs + pauseMs, hasSign };
  return { ...withoutPoll(paused), ends };
}
