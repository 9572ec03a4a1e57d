// A guard against reading `length` of a typed array of 2 GiB or more.
//
// V8's Maglev compiler can take such a length for a negative number, depending on how often the
// function has run before. The guard makes that failure certain.

/** Makes such a read throw. It slows down all typed arrays until the process ends. */
export function forbidLongLengths(): void {
  const prototype: object = Object.getPrototypeOf(Uint8Array.prototype);
  const lengthOf = Object.getOwnPropertyDescriptor(prototype, "length")!.get!;
  Object.defineProperty(prototype, "length", {
    get(this: Uint8Array): number {
      const length: number = lengthOf.call(this);
      if (length >= 2 ** 31) throw new TypeError("use byteLength for a buffer of 2 GiB or more");
      return length;
    },
  });
}
