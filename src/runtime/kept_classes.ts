// Keeps the optimized code of short-lived classes through a full collection in a quiet thread.
//
// V8 frees a hidden class with its last instance, and discards all code that was optimized for it.
// The proxy would then compile its request path again after each pause of a few seconds, which
// added a fifth to the CPU time of the next thousands of requests.

/** The objects of a longer request and answer are not kept, so that their memory is freed. */
export const KEPT_BYTES_MAX = 65_536;

const latest = new Map<unknown, object>();

/** Keeps an object alive, with all that it refers to, until another of its class replaces it. */
export function keepClassOf(instance: object): void {
  latest.set(instance.constructor, instance);
}
