// The interface of the adapter that supplies Deno's API on another runtime.
//
// The adapter in `node/` is bundled apart, and loaded before the entry module of each thread. It
// defines the global `Deno`, and this interface has the few things that Deno's API cannot express.
import type { ConnectionServer, RequestHandlers } from "./http_handlers.ts";
import type { RuntimeLink, WakeUpSources } from "./io/runtime_link.ts";

export interface RuntimeAdapter {
  /** The runtime and its version, such as `Node.js 26.15.1`. */
  readonly name: string;
  /** False for a version that is newer than any on which the tests have run. */
  readonly isTestedVersion: boolean;
  /** Why the C library cannot be called, or null if it can. */
  readonly ffiProblem: string | null;
  /** Why no file can be locked as Deno locks it, or null. */
  readonly lockProblem: string | null;
  /** Stands in for a large buffer that would cause full collections. See trial_allocation.ts. */
  readonly tryAllocate: ((bytes: number) => (() => void) | null) | null;
  /** Enables TCP keepalive probes after `seconds` of silence. */
  setKeepAlive(conn: Deno.TcpConn, seconds: number): void;
  /** The key of a served request's inner methods, which request_parts.ts uses. */
  readonly innerRequestKey: symbol;
  /** Serves HTTP/2 on a TLS connection from which nothing has been read. */
  serveHttp2(conn: Deno.Conn, handlers: RequestHandlers): ConnectionServer;
  /** Closes a WebSocket's connection without waiting for the client. */
  dropWebSocket(socket: WebSocket): void;
  /** Connects the native event loop to the runtime's. Throws if it cannot. */
  openLink(wakeUps: WakeUpSources): RuntimeLink;
}

declare global {
  var mayflyAdapter: RuntimeAdapter | undefined;
}

/** Null on Deno. */
export const adapter: RuntimeAdapter | null = globalThis.mayflyAdapter ?? null;
