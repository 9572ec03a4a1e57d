// Requests that choose what their answers wait for in a cluster: each level has sessions, and so routes, of its own.
import { LEVEL_NAMES, levelNamed } from "../../commands/cluster/consistency_choice.ts";
import { headerOf } from "../../runtime/request_parts.ts";
import type { HttpHandler } from "./http_handler.ts";
import { problem } from "./problem.ts";

type Handler = Pick<HttpHandler, "handle">;

const HEADER = "Mayfly-Consistency";
const HEADER_LOWER = HEADER.toLowerCase();

export class LevelHandlers implements Handler {
  readonly #usual: Handler;
  readonly #create: (level: number) => Handler;
  readonly #handlers = new Map<number, Handler>();

  /** `usual` answers requests that choose none. */
  constructor(usual: Handler, create: (level: number) => Handler) {
    this.#usual = usual;
    this.#create = create;
  }

  handle(...[request, client]: Parameters<Handler["handle"]>): Response | Promise<Response> {
    const name = headerOf(request, HEADER_LOWER);
    if (name === null) return this.#usual.handle(request, client);
    const level = levelNamed(name.trim());
    if (level === null) return problem("bad-request", `${HEADER} is ${LEVEL_NAMES}`);
    const handler = this.#handlers.get(level) ?? this.#create(level);
    this.#handlers.set(level, handler);
    return handler.handle(request, client);
  }
}
