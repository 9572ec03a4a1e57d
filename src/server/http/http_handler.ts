// What `HttpServer` needs from the code that answers its requests.
import type { RemoteClient } from "./request_context.ts";

export interface HttpHandler {
  handle(request: Request, client: RemoteClient): Response | Promise<Response>;
  /** Called every CONNECTION_SWEEP_MS. */
  sweep(): void;
  /** Called when the server stops accepting. */
  stop(): void;
}

/** A handler's access to the server log. The number of lines per second is limited. */
export interface HandlerLog {
  log(text: string): void;
  logError(error: unknown): void;
}
