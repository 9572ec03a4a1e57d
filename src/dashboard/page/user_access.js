// The logged-in user's credentials, and what is known about that user's permissions.

const DENIALS_MAX = 4096;

export class UserAccess {
  /** Returns `{user, password}`, or null if none are needed. */
  credentials;
  #writes = new Set();
  /** The error of each denied command, by the command's JSON. */
  #denials = new Map();

  constructor(credentials) {
    this.credentials = credentials;
  }

  /** Takes the write commands that the feed lists whenever permissions may have changed. */
  reset(writes) {
    this.#writes = new Set(writes);
    this.#denials.clear();
  }

  /** Whether the user may change any key with this command, which is named in lower case. */
  mayWrite(name) {
    return this.#writes.has(name);
  }

  /** Returns the reply with which the server has denied the same command, or undefined. */
  denialOf(command) {
    return this.#denials.get(JSON.stringify(command));
  }

  noteReply(command, reply) {
    if (!isDenied(reply.error)) return;
    if (this.#denials.size >= DENIALS_MAX) this.#denials.clear();
    this.#denials.set(JSON.stringify(command), reply);
  }
}

export function isDenied(error) {
  return error?.startsWith("NOPERM") ?? false;
}
