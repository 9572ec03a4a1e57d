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
  /** Why the connection's AUTH has failed, or "". */
  #loginFailure = "";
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
    this.#loginFailure = "";
    const isCurrent = () => this.#socket === socket;
    socket.onopen = () => isCurrent() && this.#start();
    socket.onmessage = ({ data }) => isCurrent() && this.#received(JSON.parse(data));
    socket.onclose = () => isCurrent() && this.#lost();
  }

  /** The name of the user whose permissions apply. */
  get user() {
    return this.credentials?.user ?? "default";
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
    this.subscribe();
  }

  #send(message) {
    this.#socket.send(JSON.stringify(message));
  }

  #received({ subscribed, dashboard, id, error = "" }) {
    this.#heardAtMs = Date.now();
    if (subscribed === "dashboard") this.#subscribed();
    else if (dashboard !== undefined) {
      this.#listener.onMessage(dashboard);
      this.#checkUsers(dashboard.now?.usersVersion);
    } else if (id === "auth" && error !== "") {
      // The reply to the subscription follows, and says whether the server needs a login at all.
      const wrongLogin = this.#wasAccepted ? OUTDATED_LOGIN : "Wrong user name or password.";
      this.#loginFailure = error.startsWith("WRONGPASS") ? wrongLogin : error;
      this.credentials = null;
    } else if (id === undefined && error.startsWith("NOAUTH")) {
      this.#askForLogin(this.#loginFailure);
    } else if (id === undefined && error.startsWith("NOPERM")) {
      this.#askForLogin(this.#loginFailure || "The dashboard needs a user who may run INFO.");
    }
  }

  #subscribed() {
    this.#retryMs = RETRY_MS_FIRST;
    this.#wasAccepted = true;
    this.#isAwaitingLogin = false;
    this.#send({ id: "name", command: ["CLIENT", "SETNAME", "dashboard"] });
    this.#listener.onState("live");
  }

  /** Logs in again if any user has changed, because a connection outlasts its password. */
  #checkUsers(version = this.#usersVersion) {
    this.#usersVersion ??= version;
    if (version !== this.#usersVersion) this.connect();
  }

  #askForLogin(reason) {
    // A retry without credentials must not replace the reason.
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
    // The server closes unauthenticated connections. A new one shows whether it still needs a login.
    if (!this.#isAwaitingLogin) this.#listener.onState("lost");
    clearTimeout(this.#retryTimer);
    this.#retryTimer = setTimeout(() => this.connect(), this.#retryMs);
    this.#retryMs = Math.min(RETRY_MS_MAX, this.#retryMs * 2);
  }
}
