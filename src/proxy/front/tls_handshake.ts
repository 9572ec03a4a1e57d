// A client's connection to the model proxy until its TLS handshake has ended.
import { CONNECTION_SWEEP_MS } from "../../limits.ts";
import { closeQuietly } from "../../runtime/quiet_close.ts";
import { shutDownConnection } from "../../runtime/received_bytes.ts";
import { REQUEST_HEAD_MS_MAX } from "../resources/proxy_limits.ts";
import type { ConnectionHost, FrontConnection } from "./front_connection.ts";

export class TlsHandshake implements FrontConnection {
  id = 0;
  #waitedMs = 0;
  #hasEnded = false;

  /** `onDone` takes over the connection, and gets the protocol that ALPN has chosen. */
  constructor(
    readonly host: ConnectionHost,
    readonly conn: Deno.TlsConn,
    onDone: (protocol: string | null) => void,
  ) {
    conn.handshake().then(
      ({ alpnProtocol }) => this.#end() && onDone(alpnProtocol),
      () => this.#end() && closeQuietly(conn),
    );
  }

  sweep(idleMsMax: number): void {
    this.#waitedMs += CONNECTION_SWEEP_MS;
    if (this.#waitedMs > Math.min(REQUEST_HEAD_MS_MAX, idleMsMax)) this.close();
  }

  retire(): void {
    this.close();
  }

  close(): void {
    if (!this.#end()) return;
    // Deno keeps a closed connection's descriptor until its handshake has ended.
    shutDownConnection(this.conn);
    closeQuietly(this.conn);
  }

  #end(): boolean {
    if (this.#hasEnded) return false;
    this.#hasEnded = true;
    this.host.remove(this);
    return true;
  }
}
