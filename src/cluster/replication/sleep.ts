// A timer as a promise, for the polling loops of the cluster thread.

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
