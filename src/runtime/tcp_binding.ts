// The runtime's internal handle of `node:net`, which sets a socket's options.
import process from "node:process";
import { noteFallback } from "./fallbacks.ts";
import { isPublicOnly } from "./public_only.ts";

/** The results of opening and of setting an option are 0 on success. */
interface TcpHandle {
  openFromRid(resource: number): number;
  setKeepAlive(isOn: boolean, seconds: number): number;
  close(): void;
}

interface TcpBinding {
  readonly TCP: new (type: number) => TcpHandle;
  readonly socketType: { readonly SOCKET: number };
}

export const tcpBinding: TcpBinding | null = findBinding();
if (tcpBinding === null) noteFallback("keepalive");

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
