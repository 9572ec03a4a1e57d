// Per-port locks for servers that start at the same time. Workers share their port through
// SO_REUSEPORT, so the kernel would let two servers share it too. A server therefore holds the lock
// from probing the port until its workers listen on it.
//
// The lock is an abstract Unix socket, which the kernel releases when the process exits. Only Linux
// has abstract sockets, and only there can two servers share a port.
import { platform } from "../runtime/platform.ts";
import {
  bindOrListen,
  type Listen,
  type ProbedPorts,
  probePorts,
  refusesConnections,
} from "./port_probe.ts";
import { sleep } from "../runtime/sleep.ts";

/** How long to wait for another server to release the lock. */
const LOCK_WAIT_MS_MAX = 30_000;
const POLL_MS = 10;

/** Binds an abstract Unix socket. Returns null if another process has bound it. */
type TryLock = (name: string) => { close(): void } | null;

export class PortClaims {
  readonly #listen: Listen;
  readonly #tryLock: TryLock;
  readonly #locks: { close(): void }[] = [];

  constructor(listen: Listen = bindOrListen, tryLock: TryLock = bindAbstractSocket) {
    this.#listen = listen;
    this.#tryLock = tryLock;
  }

  /** Checks that the port is free, and locks it against other mayfly servers until `release()`. */
  async claim(
    hosts: readonly string[],
    port: number,
    flag?: string,
  ): Promise<{ readonly ok: ProbedPorts } | { readonly error: string }> {
    const endMs = performance.now() + LOCK_WAIT_MS_MAX;
    for (;;) {
      let wanted = port;
      if (port === 0) {
        const free = probePorts(hosts, 0, this.#listen, flag);
        if ("error" in free) return free;
        wanted = free.ok.port;
      }
      const lock = this.#tryLock(`\0mayfly-starts-on-port-${wanted}`);
      if (lock !== null) {
        // Without glibc, a probe listens for a moment, and may reset a client. A balancer
        // in front of the proxy can pass on a refused POST, but not one that it has sent.
        const isFree = flag === "--proxy-port" && await refusesConnections(hosts, port);
        // Probe only under the lock: two simultaneous probes would each find the port in use.
        const probed = isFree
          ? { ok: { hosts, port, skipped: [] } }
          : probePorts(hosts, wanted, this.#listen, flag);
        if ("ok" in probed) {
          this.#locks.push(lock);
          return probed;
        }
        lock.close();
        if (port !== 0) return probed;
      }
      if (performance.now() > endMs) {
        return { error: `timed out waiting for another server that is starting on port ${wanted}` };
      }
      if (port !== 0) await sleep(POLL_MS);
    }
  }

  /** Releases the locks. Call once the workers listen, so that other servers' probes fail. */
  release(): void {
    for (const lock of this.#locks.splice(0)) lock.close();
  }
}

function bindAbstractSocket(path: string): { close(): void } | null {
  if (!platform.hasReusePort) return { close() {} };
  try {
    return Deno.listen({ transport: "unix", path });
  } catch (error) {
    return error instanceof Deno.errors.AddrInUse ? null : { close() {} };
  }
}
