// The WebSocket connection that receives the dashboard feed. It authenticates, and reconnects
// automatically.

const RETRY_MS_FIRST = 500;
const RETRY_MS_MAX = 5000;
/** A message is due every second. After this long without one, the connection counts as dead. */
const SILENCE_MS_MAX = 8000;
const OUTDATED_LOGIN = "The server no longer accepts the password.";

export class FeedClient {
  /** `{user, password}`, or null if the server has not asked. They are kept only in memory. */
  credentials = null;
  #url;
  #listener;
  #socket = null;
  #retryMs = RETRY_MS_FIRST;
  #retryTimer = 0;
  #heardAtMs = 0;
  #isAwaitingLogin = false;
  /** Whether the credentials have worked before. */
  #wasAccepted = false;
  /** The version of the server's users at the connection's first message. */
  #usersVersion = null;

  /**
   * The listener has `onMessage(message)`; `onState(state)` for "live" and "lost";
   * `onLoginNeeded(reason)`; and `known()`, which returns the fields that say which samples it has.
   */
  constructor(url, listener) {
    this.#url = url;
    this.#listener = listener;
    setInterval(() => this.#checkSilence(), 1000);
  }

  connect() {
    clearTimeout(this.#retryTimer);
    this.#socket?.close();
    const socket = new WebSocket(this.#url);
    this.#socket = socket;
    this.#heardAtMs = Date.now();
    this.#usersVersion = null;
    const isCurrent = () => this.#socket === socket;
    socket.onopen = () => isCurrent() && this.#start();
    socket.onmessage = ({ data }) => isCurrent() && this.#received(JSON.parse(data));
    socket.onclose = () => isCurrent() && this.#lost();
  }

  logIn(credentials) {
    this.credentials = credentials;
    this.#wasAccepted = false;
    this.#isAwaitingLogin = false;
    this.connect();
  }

  /** Asks for the samples that the listener lacks. A closed connection does so when it opens. */
  subscribe() {
    if (this.#socket?.readyState !== WebSocket.OPEN) return;
    this.#send({ subscribe: "dashboard", ...this.#listener.known() });
  }

  #start() {
    if (this.credentials !== null) {
      const { user, password } = this.credentials;
      this.#send({ id: "auth", command: ["AUTH", user, password] });
    }
    this.#send({ id: "name", command: ["CLIENT", "SETNAME", "dashboard"] });
    this.subscribe();
  }

  #send(message) {
    this.#socket.send(JSON.stringify(message));
  }

  #received({ subscribed, dashboard, id, error = "" }) {
    this.#heardAtMs = Date.now();
    if (subscribed === "dashboard") {
      this.#retryMs = RETRY_MS_FIRST;
      this.#wasAccepted = true;
      if (!this.#isAwaitingLogin) this.#listener.onState("live");
    } else if (dashboard !== undefined) {
      this.#listener.onMessage(dashboard);
      this.#checkUsers(dashboard.now?.usersVersion);
    } else if (id === "auth" && error.startsWith("WRONGPASS")) {
      this.#askForLogin(this.#wasAccepted ? OUTDATED_LOGIN : "Wrong user name or password.");
    } else if (id === undefined && error.startsWith("NOAUTH")) this.#askForLogin("");
    else if (id === undefined && error.startsWith("NOPERM")) {
      this.#askForLogin("The dashboard needs a user who may run INFO.");
    }
  }

  /** Logs in again if any user has changed, because a connection outlasts its password. */
  #checkUsers(version = this.#usersVersion) {
    this.#usersVersion ??= version;
    if (version !== this.#usersVersion && !this.#isAwaitingLogin) this.connect();
  }

  #askForLogin(reason) {
    // A failed AUTH is followed by NOAUTH, which must not replace the reason.
    if (this.#isAwaitingLogin) return;
    this.credentials = null;
    this.#isAwaitingLogin = true;
    this.#listener.onLoginNeeded(reason);
  }

  #checkSilence() {
    if (this.#isAwaitingLogin || this.#socket?.readyState !== WebSocket.OPEN) return;
    if (Date.now() - this.#heardAtMs < SILENCE_MS_MAX) return;
    const socket = this.#socket;
    this.#socket = null;
    socket.close();
    this.#lost();
  }

  #lost() {
    // The server closes unauthenticated connections. `logIn()` opens a new one.
    if (this.#isAwaitingLogin) return;
    this.#listener.onState("lost");
    clearTimeout(this.#retryTimer);
    this.#retryTimer = setTimeout(() => this.connect(), this.#retryMs);
    this.#retryMs = Math.min(RETRY_MS_MAX, this.#retryMs * 2);
  }
}
