// The user, database and transaction of the console's session, as its commands have set them.
import { isQueued } from "./reply_texts.js";
import { argumentText } from "./value_texts.js";

export class ConsoleState {
  /** The user as whom a connection starts. */
  firstUser;
  database = 0;
  /** `[user, password]` of the last AUTH or HELLO, or null. They are kept only in memory. */
  login = null;
  /** The commands of the open transaction, or null. */
  queued = null;

  constructor(firstUser) {
    this.firstUser = firstUser;
  }

  get prompt() {
    const user = argumentText(this.login?.[0] ?? this.firstUser);
    return `${user}@db${this.database}${this.queued === null ? "" : "(TX)"}>`;
  }

  /** The commands that give a new connection this database and user. */
  get restoringCommands() {
    return [
      ...this.database === 0 ? [] : [["SELECT", this.database]],
      ...this.login === null ? [] : [["AUTH", ...this.login]],
    ];
  }

  /** Takes a command with its reply. */
  note(command, { result, error }) {
    const name = commandName(command);
    const { queued } = this;
    if (name === "exec" && !/^(?:NOPERM|NOAUTH)/.test(error)) {
      this.queued = null;
      if (Array.isArray(result)) queued?.forEach((each, i) => this.#apply(each, result[i]));
    } else if (queued !== null && isQueued(result)) queued.push(command);
    else if (error === undefined) this.#apply(command, result);
  }

  #apply(command, result) {
    if (result instanceof Error) return;
    const name = commandName(command);
    const args = command.slice(1);
    if (name === "multi") this.queued = [];
    else if (name === "discard") this.queued = null;
    else if (name === "select") this.database = Number(args[0]);
    else if (name === "auth") this.login = args.length === 1 ? ["default", ...args] : args;
    else if (name === "hello") this.#applyHello(args);
    else if (name === "reset") Object.assign(this, new ConsoleState("default"));
  }

  /** HELLO version [AUTH user password] [SETNAME name] */
  #applyHello(args) {
    let at = 1;
    while (at < args.length) {
      const isLogin = String(args[at]).toLowerCase() === "auth";
      if (isLogin) this.login = args.slice(at + 1, at + 3);
      at += isLogin ? 3 : 2;
    }
  }
}

export function commandName([name]) {
  return String(name).toLowerCase();
}
