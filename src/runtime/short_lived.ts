// Keeps the closures of a request out of V8's old heap.
//
// V8 expects a function literal that is assigned to a property to be a method, and allocates it in
// the old heap. There it keeps everything that it refers to alive until the next full collection,
// so each minor collection has to copy the requests that have ended. The same holds for a field
// initializer. tools/build/young_closures.ts corrects the bundle, but a read-only checkout has none.

/** Returns its argument. A constant, because the bundler would inline a function declaration. */
export const shortLived = <Closure>(closure: Closure): Closure => closure;
