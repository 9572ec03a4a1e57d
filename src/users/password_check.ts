// Constant-time password comparison.

/** Returns a function that checks for this password. An empty password never matches. */
export function createPasswordCheck(password: Uint8Array): (given: Uint8Array) => boolean {
  const expected = password.slice();
  return (given) => {
    // A length mismatch does not exit early, so the time depends only on the given password's
    // length.
    let difference = expected.length ^ given.length;
    for (let i = 0; i < given.length; i++) difference |= given[i] ^ expected[i % expected.length];
    return expected.length > 0 && difference === 0;
  };
}
