// Each user has its own HTTP sessions, and so its own routes, which run commands as that user.
import { HTTP_USERS_MAX } from "../../limits.ts";
import { DEFAULT_USER, type Users } from "../../users/users.ts";
import type { HttpHandler } from "./http_handler.ts";

export class UserHandlers {
  readonly #users: Users;
  readonly #create: (userName: string) => HttpHandler;
  /** Those that were asked for last are at the end. */
  readonly #handlers = new Map<string, HttpHandler>();
  #version = -1;

  constructor(users: Users, create: (userName: string) => HttpHandler) {
    this.#users = users;
    this.#create = create;
  }

  /** Null for the default user without restrictions, whom the shared handler serves. */
  of(userName: string): HttpHandler | null {
    const handlers = this.#handlers;
    if (this.#version !== this.#users.version) {
      this.#version = this.#users.version;
      handlers.clear();
    }
    const known = handlers.get(userName);
    if (userName === DEFAULT_USER && this.#users.rightsOf(userName) === null) return null;
    const handler = known ?? this.#create(userName);
    handlers.delete(userName);
    handlers.set(userName, handler);
    if (handlers.size > HTTP_USERS_MAX) handlers.delete(handlers.keys().next().value!);
    return handler;
  }
}
