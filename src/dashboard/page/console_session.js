// The console's own WebSocket connection, so that SELECT, MULTI, SUBSCRIBE and blocking commands do
// not affect the feed. As in redis-cli, a new connection gets the former one's database and user.
import { ConsoleState } from "./console_state.js";
import { parseMessage } from "./reply_texts.js";

const CLOSED = { error: "The connection was closed before the reply arrived." };

export class ConsoleSession {
  state;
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
    this.state = new ConsoleState(this.#firstUser);
  }

  /** Connects if necessary. Resolves to `{result}` or `{error}`, as `parseMessage()` or as plain JSON. */
  async run(command, isTyped = true) {
    if (this.#socket === null) this.#ready = this.#connect();
    const socket = this.#socket;
    const failure = await this.#ready;
    if (failure !== null) return failure;
    const reply = await this.#send(socket, command, isTyped);
    this.state.note(command, reply);
    return reply;
  }

  /** Ends the connection, with its transaction, subscriptions and blocked command. */
  close() {
    const socket = this.#socket;
    if (socket === null) return;
    this.#socket = null;
    this.state.queued = null;
    socket.close();
    for (const resolve of this.#pending.values()) resolve(JSON.stringify(CLOSED));
    this.#pending.clear();
    this.#listener.onClosed();
  }

  get #firstUser() {
    return this.#listener.credentials()?.user ?? "default";
  }

  async #connect() {
    const socket = new WebSocket(this.#url);
    this.#socket = socket;
    socket.onmessage = ({ data }) => this.#socket === socket && this.#received(data);
    const isOpen = await new Promise((resolve) => {
      socket.onopen = () => resolve(true);
      socket.onclose = () => {
        resolve(false);
        if (this.#socket === socket) this.close();
      };
    });
    if (!isOpen) return { error: "Cannot reach the server." };
    const failure = await this.#logIn(socket) ?? await this.#restore(socket);
    // Close after a failure, or commands could run as another user or in another database.
    if (failure !== null && this.#socket === socket) this.close();
    return failure;
  }

  /** Logs in as the dashboard's user. Returns the failure, or null. */
  async #logIn(socket) {
    const credentials = this.#listener.credentials();
    if (credentials === null) return null;
    const reply = await this.#send(socket, ["AUTH", credentials.user, credentials.password]);
    return reply.error === undefined ? null : reply;
  }

  /** Returns the failure, or null. A state that the server rejects is given up. */
  async #restore(socket) {
    const { prompt, restoringCommands } = this.state;
    for (const command of restoringCommands) {
      const { error } = await this.#send(socket, command);
      if (error === undefined) continue;
      if (socket !== this.#socket) return CLOSED;
      this.state = new ConsoleState(this.#firstUser);
      return { error: `Not run: cannot return to ${prompt.slice(0, -1)}: ${error}` };
    }
    return null;
  }

  async #send(socket, command, isTyped = false) {
    if (socket !== this.#socket) return CLOSED;
    const id = this.#nextId++;
    socket.send(JSON.stringify({ id, command, typed: isTyped }));
    const text = await new Promise((resolve) => this.#pending.set(id, resolve));
    return isTyped ? parseMessage(text) : JSON.parse(text);
  }

  #received(text) {
    const id = Number(/^\{"id":(\d+),/.exec(text)?.[1]);
    const resolve = this.#pending.get(id);
    this.#pending.delete(id);
    if (resolve === undefined) this.#listener.onPush(JSON.parse(text));
    else resolve(text);
  }
}
