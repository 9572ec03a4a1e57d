// Has servers that start at the same moment take turns at a port, between the proof that it is free and the moment when
// the workers listen on it: they share their port by SO_REUSEPORT, so the system would let two servers share it too.
//
// The turn is a socket without a file, which the system frees with the process. Only Linux has such sockets, and only there
// can two servers share a port.
import { platform } from "../runtime/platform.ts";
import { type Listen, type ProbedPorts, probePorts } from "./port_probe.ts";

/** How long another server may take from its proof until it listens. */
const TURN_MS_MAX = 30_000;
const LOOK_MS = 10;

/** Listens on a socket of the system's own names; null: another process does. */
type Take = (name: string) => { close(): void } | null;

export class PortClaims {
  readonly #listen: Listen;
  readonly #take: Take;
  readonly #turns: { close(): void }[] = [];

  constructor(listen: Listen = Deno.listen, take: Take = takeName) {
    this.#listen = listen;
    this.#take = take;
  }

  /** As `probePorts()`; until `release()` no other server that asks the same way gets the port. */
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
        // Only with the turn: two proofs at the same moment would each find the port taken.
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

  /** The workers listen: a later server finds the ports in use. */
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
