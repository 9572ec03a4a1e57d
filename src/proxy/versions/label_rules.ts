// The rules by which fresh answers suspend and restore the labels of one scope.
//
// Several labels can be current, because a router chooses its model by the prompt. A label is
// suspended once it is missing from a full window. It returns if a suspended entry's own request gets
// it again, or if it fills a window. A label that was never seen may have suspended entries from
// before a restart, so only its new entries hit.
import type { Labels } from "../../process/shared_versions.ts";
import type { LabelWindow } from "./recent_labels.ts";

export interface LabelledAnswer {
  readonly label: number;
  readonly storedAtMs: number;
  /** Whether its request has found a suspended entry with the same label. */
  readonly isConfirmation: boolean;
}

/** A label that drops out of the list counts as never seen. */
const SUSPENDED_MAX = 32;

export function isCurrent({ current }: Labels, label: number, storedAtMs: number): boolean {
  for (const each of current) if (each[0] === label) return storedAtMs >= each[2];
  return false;
}

/** Whether the label was suspended after the request had been sent. */
export function isLate({ suspended }: Labels, label: number, sentAtMs: number): boolean {
  return suspended.some(([each, suspendedAtMs]) => each === label && suspendedAtMs > sentAtMs);
}

export function fillsWindow(window: LabelWindow | null, label: number): boolean {
  return window !== null && window.labels.every((each) => each === label);
}

/** Returns the labels after an answer, which `window` includes. Returns `labels` if none changes. */
export function labelsAfter(
  labels: Labels,
  { label, storedAtMs, isConfirmation }: LabelledAnswer,
  window: LabelWindow | null,
): Labels {
  const nowMs = Date.now();
  let { current, suspended } = labels;
  const isOther = ([each]: readonly number[]) => each !== label;
  if (isConfirmation || fillsWindow(window, label)) {
    if (!isCurrent(labels, label, 0)) {
      current = [...current.filter(isOther), [label, nowMs, 0]];
      suspended = suspended.filter(isOther);
    }
  } else if (current.every(isOther) && suspended.every(isOther)) {
    current = [...current, [label, nowMs, storedAtMs]];
  }
  // A confirmation suspends nothing, or a router's many labels would displace each other on every
  // run. Another node may have added a label since the window began.
  const lapsed = window === null || isConfirmation ? [] : current.filter(
    ([each, addedAtMs]) => addedAtMs <= window.startedAtMs && !window.labels.includes(each),
  );
  if (lapsed.length > 0) {
    current = current.filter((each) => !lapsed.includes(each));
    suspended = [...suspended, ...lapsed.map(([each]) => [each, nowMs] as const)];
  }
  if (current === labels.current) return labels;
  return { ...labels, current, suspended: suspended.slice(-SUSPENDED_MAX) };
}
