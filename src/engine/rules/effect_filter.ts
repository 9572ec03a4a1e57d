// Drops the effects on transient keys, for a command that also writes persistent ones.
import type { EffectKey, EffectSink } from "../../wal/effects.ts";

/** The methods whose second argument is a key. */
const KEYED_METHODS: ReadonlySet<keyof EffectSink> = new Set(
  [
    "put",
    "putEnd",
    "range",
    "patch",
    "rename",
    "remove",
    "expire",
    "elements",
    "listElements",
  ] as const,
);
/** The methods that add an element to the preceding effect. */
const CONTINUING_METHODS: ReadonlySet<keyof EffectSink> = new Set(
  [
    "field",
    "fieldName",
    "numberRange",
    "memberScore",
    "streamRow",
    "namedRow",
    "fieldExpiry",
  ] as const,
);

export function filterEffects(
  sink: EffectSink,
  isDropped: (key: EffectKey) => boolean,
): EffectSink {
  let isDropping = false;
  return new Proxy(sink, {
    get: (_, name: keyof EffectSink) => (...args: unknown[]) => {
      if (KEYED_METHODS.has(name)) isDropping = isDropped(args[1] as EffectKey);
      // The persistent source is gone all the same.
      if (isDropping && name === "rename") sink.remove(args[0] as number, args[2] as EffectKey);
      if (isDropping && (KEYED_METHODS.has(name) || CONTINUING_METHODS.has(name))) return;
      return Reflect.apply(sink[name], sink, args);
    },
  });
}
