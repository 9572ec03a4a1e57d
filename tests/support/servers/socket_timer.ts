// Reads a local socket's kernel timer from /proc/net/tcp.

export interface SocketTimer {
  readonly isKeepalive: boolean;
  readonly secondsLeft: number;
}

const KEEPALIVE = "02";
const TICKS_PER_SECOND = 100;

/** Returns the timer of the socket on 127.0.0.1 with these ports. Throws if there is none. */
export function socketTimer(port: number, peerPort: number): SocketTimer {
  const address = (each: number) => `0100007F:${each.toString(16).toUpperCase().padStart(4, "0")}`;
  const lines = Deno.readTextFileSync("/proc/net/tcp").split("\n");
  const fields = lines.map((line) => line.trim().split(/\s+/))
    .find(([, local, peer]) => local === address(port) && peer === address(peerPort));
  if (fields === undefined) throw new Error(`no socket from port ${port} to ${peerPort}`);
  const [kind, ticks] = fields[5].split(":");
  return { isKeepalive: kind === KEEPALIVE, secondsLeft: parseInt(ticks, 16) / TICKS_PER_SECOND };
}
