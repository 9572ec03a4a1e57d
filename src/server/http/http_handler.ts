// What `HttpServer` needs from the code that answers its requests.
import type { RemoteClient } from "./request_context.ts";

export interface HttpHandler {
  handle(request: Request, client: RemoteClient): Response | Promise<Response>;
  /** The requests that have not been answered in full. Only a handler that is drained needs it. */
  readonly openCount?: number;
  /** Called every CONNECTION_SWEEP_MS. */
  sweep(): void;
  /** Called when the server stops accepting. It has stopped once a returned promise resolves. */
  stop(): void | Promise<void>;
}

/** A handler's access to the server log. The number of lines per second is limited. */
export interface HandlerLog {
  log(text: string): void;
  logError(error: unknown): void;
}

/**
 * The error that ends a response's body on purpose, which aborts its connection. It is not logged.
 */
export class AnswerCut extends Error {}
