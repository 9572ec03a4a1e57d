// Keeps the closures of a request out of V8's old heap.
//
// V8 expects a function literal that is assigned to a property to be a method, and allocates it in
// the old heap. There it keeps everything that it refers to alive until the next full collection,
// so each minor collection has to copy the requests that have ended. A variable or a field
// initializer does not avoid that, because the bundler turns both into such an assignment.

/** Returns its argument. A constant, because the bundler would inline a function declaration. */
export const shortLived = <Closure>(closure: Closure): Closure => closure;
