// The session of one HTTP request.
import { KEYS, type Wait } from "../../commands/context/wait.ts";
import type { Engine } from "../../engine/engine.ts";
import { READ_MAY_WAIT, type Sessions } from "../../session.ts";
import { HttpSession } from "./http_session.ts";

export class RequestSession extends HttpSession {
  readonly isOneRequest = true;
  readsTtlWithValue = false;
  isBrowsing = false;
  /** The request that this session serves. Its waits end when the client disconnects. */
  request: Request | null = null;
  /** Whether the server ended the request while it was blocked. */
  isInterrupted = false;
  readonly #sessions: Sessions;

  constructor({ services, clock }: Engine) {
    super(services.settings, READ_MAY_WAIT, false, "http", "", clock.nowMs());
    this.#sessions = services.sessions;
  }

  /**
   * Returns the signal that ends a wait. A blocking command can wait forever, so meanwhile the
   * request is registered as a client, where CLIENT LIST, CLIENT KILL and ACL DELUSER find it.
   */
  override abortSignal(wait: Wait): AbortSignal | null {
    if (this.request === null) return null;
    if (wait.kind !== KEYS || wait.isOver) return this.request.signal;
    const killed = new AbortController();
    this.#sessions.set(this.id, this);
    this.onKill = () => {
      this.isInterrupted = true;
      killed.abort();
    };
    wait.onEnd(() => {
      this.#sessions.delete(this.id);
      this.onKill = null;
    });
    return AbortSignal.any([this.request.signal, killed.signal]);
  }
}
