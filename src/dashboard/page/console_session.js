// The console's own WebSocket connection, so that SELECT, MULTI, SUBSCRIBE and blocking commands do
// not affect the feed.

const CLOSED = { error: "The connection was closed before the reply arrived." };

export class ConsoleSession {
  #url;
  #listener;
  #socket = null;
  /** Resolves to null once the connection is usable, or to the failure. */
  #ready = null;
  #pending = new Map();
  #nextId = 1;

  /** The listener has `credentials()`, `onPush(message)` and `onClosed()`. */
  constructor(url, listener) {
    this.#url = url;
    this.#listener = listener;
  }

  /** Connects if necessary. Resolves to `{result}` or `{error}`. */
  async run(command) {
    if (this.#socket === null) this.#ready = this.#connect();
    const socket = this.#socket;
    return await this.#ready ?? await this.#send(socket, command);
  }

  /** Ends the session, with its transaction, subscriptions and blocked command. */
  close() {
    const socket = this.#socket;
    if (socket === null) return;
    this.#socket = null;
    socket.close();
    for (const resolve of this.#pending.values()) resolve(CLOSED);
    this.#pending.clear();
    this.#listener.onClosed();
  }

  async #connect() {
    const socket = this.#socket = new WebSocket(this.#url);
    socket.onmessage = ({ data }) => this.#socket === socket && this.#received(JSON.parse(data));
    const isOpen = await new Promise((resolve) => {
      socket.onopen = () => resolve(true);
      socket.onclose = () => {
        resolve(false);
        if (this.#socket === socket) this.close();
      };
    });
    if (!isOpen) return { error: "Cannot reach the server." };
    const credentials = this.#listener.credentials();
    if (credentials === null) return null;
    const reply = await this.#send(socket, ["AUTH", credentials.user, credentials.password]);
    if (reply.error === undefined) return null;
    // Close after a failed login, or commands could run as the default user.
    if (this.#socket === socket) this.close();
    return reply;
  }

  #send(socket, command) {
    if (socket !== this.#socket) return CLOSED;
    const id = this.#nextId++;
    socket.send(JSON.stringify({ id, command }));
    return new Promise((resolve) => this.#pending.set(id, resolve));
  }

  #received(message) {
    const resolve = this.#pending.get(message.id);
    this.#pending.delete(message.id);
    if (resolve === undefined) this.#listener.onPush(message);
    else resolve(message);
  }
}
