// Deno's internal core object, through which sockets bypass the public API.
import { noteFallback } from "./fallbacks.ts";
import { isPublicOnly } from "./public_only.ts";

/** A read resolves to 0 at the end of input. */
export interface RuntimeCore {
  /** The key under which a connection stores its resource ID. */
  readonly internalRidSymbol: symbol;
  read(resource: number, into: Uint8Array): Promise<number>;
  write(resource: number, bytes: Uint8Array): Promise<number>;
  /** Closes a resource if it is still open. */
  tryClose(resource: number): void;
  /** Runs all microtasks and `nextTick` callbacks. Has no effect inside a microtask. */
  runNextTicks?(): void;
}

const FUNCTIONS = ["read", "write", "tryClose"] as const;

/** Null if this version of Deno lacks the expected internals. Callers then use the public API. */
export const runtimeCore: RuntimeCore | null = findCore();
if (runtimeCore === null) noteFallback("sockets");

function findCore(): RuntimeCore | null {
  if (isPublicOnly) return null;
  const { internal } = Deno as unknown as { internal?: symbol };
  if (internal === undefined) return null;
  const inner = Deno as unknown as Record<symbol, { core?: Partial<RuntimeCore> } | undefined>;
  const core = inner[internal]?.core;
  const isKnown = typeof core?.internalRidSymbol === "symbol" &&
    FUNCTIONS.every((name) => typeof core[name] === "function");
  return isKnown ? core as RuntimeCore : null;
}
