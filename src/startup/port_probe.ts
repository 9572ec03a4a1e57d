// Checks that a port is free on each host before the workers listen on it. With SO_REUSEPORT alone,
// a second server would silently share the port. The probe uses a plain bind, which fails even
// against a listener that allows sharing.
import { isLoopback } from "../config/loopback.ts";
import { canBind } from "../runtime/port_binding.ts";

/** The usable hosts and port. `skipped` lists hosts whose address family the machine lacks. */
export interface ProbedPorts {
  readonly hosts: readonly string[];
  readonly port: number;
  readonly skipped: readonly string[];
}

export type Listen = (options: { hostname: string; port: number }) => {
  readonly addr: Deno.Addr;
  close(): void;
};

/** Attempts for port 0: the port assigned on the first host may be in use on another. */
const FREE_PORT_TRIES_MAX = 16;
const UNPRIVILEGED_PORT_MIN = 1024;
/** A listener with a full queue does not answer, and Windows takes seconds to report a refusal. */
const REFUSAL_MS_MAX = 250;

/** Listens only if a bind cannot tell, because closing a listener resets clients that have connected. */
export const bindOrListen: Listen = (address) => {
  if (address.port === 0 || !canBind(address.hostname, address.port)) return Deno.listen(address);
  return { addr: { transport: "tcp", ...address }, close(): void {} };
};

/**
 * Binds and closes `port` on each host. Port 0 picks one port that is free on all hosts. An error
 * is one line that names the address and the remedy. `flag` is the option that set the port.
 */
export function probePorts(
  hosts: readonly string[],
  port: number,
  listen: Listen = bindOrListen,
  flag = "--port",
): { readonly ok: ProbedPorts } | { readonly error: string } {
  for (let attempt = 1;; attempt++) {
    const found = probeOnce(hosts, port, listen, flag);
    if (port !== 0 || !("taken" in found) || attempt === FREE_PORT_TRIES_MAX) return found;
  }
}

/**
 * Returns true if an unprivileged port refuses connections on each of these loopback hosts, and is
 * therefore free. False means that only `probePorts()` can tell.
 */
export async function refusesConnections(hosts: readonly string[], port: number): Promise<boolean> {
  if (port < UNPRIVILEGED_PORT_MIN || !hosts.every(isLoopback)) return false;
  for (const hostname of hosts) {
    try {
      (await Deno.connect({ hostname, port, signal: AbortSignal.timeout(REFUSAL_MS_MAX) })).close();
      return false;
    } catch (error) {
      if (!(error instanceof Deno.errors.ConnectionRefused)) return false;
    }
  }
  return true;
}

function probeOnce(
  hosts: readonly string[],
  wantedPort: number,
  listen: Listen,
  flag: string,
): { ok: ProbedPorts } | { error: string; taken?: true } {
  const usable: string[] = [];
  const skipped: string[] = [];
  let port = wantedPort;
  for (const host of hosts) {
    try {
      const listener = listen({ hostname: host, port });
      port = (listener.addr as Deno.NetAddr).port;
      listener.close();
      usable.push(host);
    } catch (error) {
      if (lacksFamily(host, error)) {
        skipped.push(host);
        continue;
      }
      const text = `cannot listen on ${hostAndPort(host, port)}: ${reasonOf(error, flag)}`;
      return error instanceof Deno.errors.AddrInUse
        ? { error: text, taken: true }
        : { error: text };
    }
  }
  if (usable.length === 0) {
    return {
      error: `cannot listen on ${hosts.map((host) => hostAndPort(host, port)).join(", ")}: ` +
        "none of these address families is available; choose another --host",
    };
  }
  return { ok: { hosts: usable, port, skipped } };
}

/** Addresses that exist whenever their family does. Any other unavailable address may be a typo. */
const LOOPBACK_AND_WILDCARD: readonly string[] = ["127.0.0.1", "0.0.0.0", "::1", "::"];

function lacksFamily(host: string, error: unknown): boolean {
  if ((error as { code?: string }).code === "EAFNOSUPPORT") return true;
  return error instanceof Deno.errors.AddrNotAvailable && LOOPBACK_AND_WILDCARD.includes(host);
}

function reasonOf(error: unknown, flag: string): string {
  if (error instanceof Deno.errors.AddrInUse) {
    return `address in use; stop the other process or choose another ${flag}`;
  }
  if (error instanceof Deno.errors.AddrNotAvailable) {
    return "address not available; choose another --host";
  }
  if (error instanceof Deno.errors.PermissionDenied) {
    return `permission denied; ports below 1024 may need privileges, choose another ${flag}`;
  }
  if (error instanceof Deno.errors.NotCapable) return "not permitted by --allow-net";
  return error instanceof Error ? error.message.split("\n")[0]! : String(error);
}

/** Formats an address as `127.0.0.1:6379` or `[::1]:6379`. */
export function hostAndPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
