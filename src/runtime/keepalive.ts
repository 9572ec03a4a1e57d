// TCP keepalive with a configurable idle time.
//
// `conn.setKeepAlive()` takes no time argument, and the system default is two hours. A handle of
// `node:net` does take one. It is opened on a duplicate of the descriptor, sets the socket's
// option, and is closed again. Serving clients through `node:net` itself would take four times the
// CPU.
import process from "node:process";
import { runtimeCore } from "./core.ts";
import { isPublicOnly } from "./public_only.ts";

/** Both numeric results are 0 on success. */
interface TcpHandle {
  openFromRid(resource: number): number;
  setKeepAlive(isOn: boolean, seconds: number): number;
  close(): void;
}

interface TcpBinding {
  readonly TCP: new (type: number) => TcpHandle;
  readonly socketType: { readonly SOCKET: number };
}

/** The maximum that Linux accepts. */
export const SECONDS_MAX = 32_767;

const binding = findBinding();

/** Returns null if the runtime lacks the expected binding. */
function findBinding(): TcpBinding | null {
  if (isPublicOnly) return null;
  try {
    const { binding } = process as unknown as { binding(name: string): Partial<TcpBinding> };
    const { TCP, socketType } = binding("tcp_wrap");
    const isKnown = typeof TCP?.prototype.openFromRid === "function" &&
      typeof TCP.prototype.setKeepAlive === "function" && typeof socketType?.SOCKET === "number";
    return isKnown ? { TCP, socketType } : null;
  } catch {
    return null;
  }
}

/**
 * Enables keepalive probes after `seconds` of silence, unless that is 0. Uses the system default if
 * the time cannot be set. Throws if the client has disconnected.
 */
export function keepAlive(conn: Deno.TcpConn, seconds: number): void {
  if (seconds > 0 && !setTime(conn, Math.min(seconds, SECONDS_MAX))) conn.setKeepAlive(true);
}

function setTime(conn: Deno.TcpConn, seconds: number): boolean {
  if (binding === null || runtimeCore === null) return false;
  const resource = (conn as unknown as Record<symbol, unknown>)[runtimeCore.internalRidSymbol];
  if (typeof resource !== "number") return false;
  const handle = new binding.TCP(binding.socketType.SOCKET);
  try {
    return handle.openFromRid(resource) === 0 && handle.setKeepAlive(true, seconds) === 0;
  } finally {
    handle.close();
  }
}
