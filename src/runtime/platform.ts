// What the operating system and the processor support. No other module of the server inspects them.
//
// `MAYFLY_TEST_PLATFORM=darwin-aarch64` selects the code paths of another platform, so that tests
// on Linux cover them.
import { readVariable } from "./environment.ts";

export interface Platform {
  /**
   * Operating system and architecture by Deno's names: `linux-x86_64`, `darwin-aarch64`,
   * `windows-x86_64`.
   */
  readonly name: string;
  /**
   * Several sockets can listen on one port, and the kernel balances connections among them
   * (SO_REUSEPORT).
   */
  readonly hasReusePort: boolean;
  readonly hasUnixSockets: boolean;
  /** Whether the system has the calls and structures that `libc.ts` assumes. */
  readonly hasLinuxSystemCalls: boolean;
  /** A handle must be open for writing to be synced, even that of a directory. */
  readonly syncNeedsWriteAccess: boolean;
  /** Reserved memory counts against the system's commit limit, whether it is touched or not. */
  readonly commitsReservations: boolean;
  /**
   * The processor reorders plain loads and stores, so lock-free readers need the barriers of
   * `seqlock.ts`.
   */
  readonly isWeaklyOrdered: boolean;
}

const OVERRIDE = "MAYFLY_TEST_PLATFORM";

/**
 * The capabilities of a platform. An unknown system or architecture gets the conservative choices.
 */
function platformOf(name: string): Platform {
  const [os, arch] = name.split("-");
  return {
    name,
    hasReusePort: os === "linux" || os === "android",
    hasUnixSockets: os !== "windows",
    hasLinuxSystemCalls: os === "linux" && (arch === "x86_64" || arch === "aarch64"),
    syncNeedsWriteAccess: os === "windows",
    commitsReservations: os === "windows",
    isWeaklyOrdered: arch !== "x86_64",
  };
}

/** The platform whose code paths this process takes. */
export const platform: Platform = detect();

/**
 * A file that always exists and is cheap to open. It belongs to the real system, so the override
 * does not apply.
 */
export const NULL_DEVICE: string = Deno.build.os === "windows" ? "NUL" : "/dev/null";

function detect(): Platform {
  const real = platformOf(`${Deno.build.os}-${Deno.build.arch}`), override = readVariable(OVERRIDE);
  if (override === "") return real;
  const chosen = platformOf(override);
  // An override may add barriers, but never remove those that the processor needs.
  return { ...chosen, isWeaklyOrdered: chosen.isWeaklyOrdered || real.isWeaklyOrdered };
}
