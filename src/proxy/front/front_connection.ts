// What the proxy's server and its connections need from each other.
import type { BufferPool } from "../../bytes/buffer_pool.ts";
import type { Socket } from "../../runtime/socket.ts";
import type { Turns } from "../../server/loop_turns.ts";
import type { LingeringClose } from "../../server/tcp/lingering_close.ts";
import type { WaitingOutput } from "../resources/waiting_output.ts";
import type { Http1Exchange } from "./http1_exchange.ts";
import type { WebClient } from "./web_exchange.ts";

export interface FrontConnection {
  /** The key in the server's table. */
  id: number;
  /**
   * Enforces the deadlines. Called every CONNECTION_SWEEP_MS. `idleMsMax` limits the time without a
   * request, and `unreadMsMax` that of a blocked write.
   */
  sweep(idleMsMax: number, unreadMsMax: number): void;
  /** Closes the connection as soon as it has answered the requests that have begun. */
  retire(): void;
  /** Closes the connection now. Idempotent. */
  close(): void;
}

export interface ConnectionHost {
  readonly counters: Float64Array;
  readonly turns: Turns;
  readonly pool: BufferPool;
  readonly waitingOutput: WaitingOutput;
  readonly lingering: Pick<LingeringClose, "end">;
  /** Whether responses ask their clients to disconnect. */
  readonly isShedding: boolean;
  serve(exchange: Http1Exchange): void;
  /** Answers a request of HTTP/2. */
  handle(request: Request, remote: WebClient): Promise<Response>;
  /** Takes over a socket from which HTTP/2's preface and `input` have been read. */
  relayHttp2(socket: Socket, remoteAddr: Deno.Addr, input: Uint8Array): void;
  remove(connection: FrontConnection): void;
  logError(error: unknown): void;
}
