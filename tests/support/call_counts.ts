// Counts the calls of a method, for tests that bound the work of a command.

/** How often a method is called while `action` runs. */
export async function countCalls<Name extends string>(
  prototype: Record<NoInfer<Name>, (...args: never[]) => unknown>,
  name: Name,
  action: () => Promise<unknown>,
): Promise<number> {
  const original = prototype[name];
  let calls = 0;
  prototype[name] = function (this: unknown, ...args) {
    calls++;
    return original.apply(this, args);
  };
  try {
    await action();
  } finally {
    prototype[name] = original;
  }
  return calls;
}
