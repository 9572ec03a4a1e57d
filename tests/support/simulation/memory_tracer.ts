// Records the shared-memory accesses that real code performs. It replaces the typed arrays and
// Atomics of its process, so it has to be imported first, and only by a process of its own.
import type { Access } from "./memory_model.ts";

export interface TracedAccess extends Access {
  /**
   * The lines of `runtime/seqlock.ts` that led to the access; empty if it was performed elsewhere.
   */
  readonly helperLines: string;
  /** The line that performed it, or called the helper. */
  readonly caller: string;
}

type View = Int32Array | Float64Array | Uint8Array;

const targets = new WeakMap<object, View>();
const buffers: ArrayBufferLike[] = [];
const labels = new Map<string, string>();
let recording: TracedAccess[] | null = null;

function record(kind: Access["kind"], view: View, index: number, isAtomic: boolean): void {
  if (recording === null) return;
  if (!buffers.includes(view.buffer)) buffers.push(view.buffer);
  const offset = view.byteOffset + index * view.BYTES_PER_ELEMENT;
  const lines = new Error().stack!.match(/\w+\.ts:\d+/g)!
    .filter((line) => !line.startsWith("memory_tracer"));
  const outside = lines.findIndex((line) => !line.startsWith("seqlock"));
  recording.push({
    kind,
    location: `${buffers.indexOf(view.buffer)}+${offset}`,
    isAtomic,
    helperLines: lines.slice(0, outside).join(" "),
    caller: lines[outside],
  });
}

/** A copy in or out counts as one access to its first element. */
function traced(view: View): View {
  const isIndex = (key: string | symbol) => typeof key === "string" && /^\d+$/.test(key);
  const proxy = new Proxy(view, {
    get(_, key) {
      if (isIndex(key)) record("load", view, Number(key), false);
      const value = Reflect.get(view, key);
      if (typeof value !== "function") return value;
      return (...args: number[]) => {
        if (key === "set") record("store", view, args[1] ?? 0, false);
        if (key === "slice") record("load", view, args[0] ?? 0, false);
        return value.apply(view, args);
      };
    },
    set(_, key, value) {
      record("store", view, Number(key), false);
      return Reflect.set(view, key, value);
    },
  });
  targets.set(proxy, view);
  return proxy;
}

for (const name of ["Int32Array", "Float64Array", "Uint8Array"] as const) {
  const construct = (type: new (...args: unknown[]) => View, args: unknown[]) =>
    args[0] instanceof SharedArrayBuffer ? traced(new type(...args)) : new type(...args);
  Reflect.set(globalThis, name, new Proxy(Reflect.get(globalThis, name) as never, { construct }));
}

/** Thrown by `Atomics.wait`: the trace ends where the thread would sleep. */
const SLEEP = Symbol("sleep");
const KINDS = { load: "load", store: "store", add: "update", compareExchange: "update" } as const;

for (const [name, kind] of Object.entries(KINDS)) {
  const real = Reflect.get(Atomics, name);
  Reflect.set(Atomics, name, (proxy: View, index: number, ...args: number[]) => {
    const view = targets.get(proxy) ?? proxy;
    record(kind, view, index, true);
    return real(view, index, ...args);
  });
}
Atomics.notify = () => 0;
Atomics.wait = () => {
  throw SLEEP;
};

function rawTrace(run: () => unknown): TracedAccess[] {
  const accesses: TracedAccess[] = recording = [];
  try {
    run();
  } catch (error) {
    if (error !== SLEEP) throw error;
  }
  recording = null;
  return accesses;
}

/** Names the first location that `access` touches, not counting the helper's scratch word. */
export function label(name: string, access: () => unknown, matches = (_: Access) => true): void {
  const found = rawTrace(access).find((each) => !isScratch(each) && matches(each));
  labels.set(found!.location, name);
}

/**
 * The accesses of `run` that matter for ordering: those to named locations, and all atomic ones.
 */
export function trace(thread: number, run: () => unknown): TracedAccess[] {
  return rawTrace(run)
    .filter(({ location, isAtomic }) => isAtomic || labels.has(location))
    .map((access) => ({
      ...access,
      location: isScratch(access)
        ? `scratch ${thread}`
        : labels.get(access.location) ?? access.location,
    }));
}

let scratchLocation = "";

/** `useScratch` performs a barrier, or nothing where the platform needs none. */
export function findScratch(useScratch: () => unknown): void {
  scratchLocation = rawTrace(useScratch).find(({ isAtomic }) => isAtomic)?.location ?? "";
}

function isScratch({ location }: Access): boolean {
  return location === scratchLocation;
}
