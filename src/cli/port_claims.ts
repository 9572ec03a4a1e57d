// Per-port locks for servers that start at the same time. Workers share their port through
// SO_REUSEPORT, so the kernel would let two servers share it too. A server therefore holds the lock
// from probing the port until its workers listen on it.
//
// The lock is an abstract Unix socket, which the kernel releases when the process exits. Only Linux
// has abstract sockets, and only there can two servers share a port.
import { platform } from "../runtime/platform.ts";
import { type Listen, type ProbedPorts, probePorts } from "./port_probe.ts";

/** How long to wait for another server to release the lock. */
const TURN_MS_MAX = 30_000;
const LOOK_MS = 10;

/** Binds an abstract Unix socket. Returns null if another process has bound it. */
type Take = (name: string) => { close(): void } | null;

export class PortClaims {
  readonly #listen: Listen;
  readonly #take: Take;
  readonly #turns: { close(): void }[] = [];

  constructor(listen: Listen = Deno.listen, take: Take = takeName) {
    this.#listen = listen;
    this.#take = take;
  }

  /**
   * Like `probePorts()`, but also locks the port against other mayfly servers until `release()`.
   */
  async claim(
    hosts: readonly string[],
    port: number,
    flag?: string,
  ): Promise<{ readonly ok: ProbedPorts } | { readonly error: string }> {
    const endMs = performance.now() + TURN_MS_MAX;
    for (;;) {
      let wanted = port;
      if (port === 0) {
        const free = probePorts(hosts, 0, this.#listen, flag);
        if ("error" in free) return free;
        wanted = free.ok.port;
      }
      const turn = this.#take(`\0mayfly-starts-on-port-${wanted}`);
      if (turn !== null) {
        // Probe only under the lock: two simultaneous probes would each find the port in use.
        const probed = probePorts(hosts, wanted, this.#listen, flag);
        if ("ok" in probed) {
          this.#turns.push(turn);
          return probed;
        }
        turn.close();
        if (port !== 0) return probed;
      }
      if (performance.now() > endMs) {
        return { error: `timed out waiting for another server that is starting on port ${wanted}` };
      }
      if (port !== 0) await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    }
  }

  /** Releases the locks. Call once the workers listen, so that other servers' probes fail. */
  release(): void {
    for (const turn of this.#turns.splice(0)) turn.close();
  }
}

function takeName(path: string): { close(): void } | null {
  if (!platform.hasReusePort) return { close() {} };
  try {
    return Deno.listen({ transport: "unix", path });
  } catch (error) {
    return error instanceof Deno.errors.AddrInUse ? null : { close() {} };
  }
}
