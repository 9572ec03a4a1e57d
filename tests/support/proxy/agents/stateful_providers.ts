// Simulated providers of OpenAI's, Anthropic's and Gemini's APIs, each on its own port. They keep
// state, give random IDs and reject unknown ones, so a client notices an answer out of place.
import type { Hono } from "hono";
import { anthropicApi } from "./provider/anthropic_api.ts";
import { geminiApi } from "./provider/gemini_api.ts";
import { openAiApi } from "./provider/openai_api.ts";
import type { BaseUrls } from "./suite_messages.ts";

export class StatefulProviders implements Disposable {
  /** The requests that have arrived after `stop()`. */
  readonly refused: string[] = [];
  readonly #closing = new AbortController();
  #isStopped = false;

  readonly urls: BaseUrls = {
    openai: this.#listen(openAiApi),
    anthropic: this.#listen(anthropicApi),
    gemini: this.#listen(geminiApi),
  };

  /** Refuses all further requests. The ports stay open, so that those requests are seen. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Also refuses the requests to another port, unless a different process has just taken it. */
  refuseOn(port: number): void {
    try {
      this.#serve(port, (request) => this.#refuse(request));
    } catch (error) {
      if (!(error instanceof Deno.errors.AddrInUse)) throw error;
    }
  }

  [Symbol.dispose](): void {
    this.#closing.abort();
  }

  #listen(createApi: (origin: string) => Hono): string {
    const origin = this.#serve(0, (request) => {
      return this.#isStopped ? this.#refuse(request) : api.fetch(request);
    });
    const api: Hono = createApi(origin);
    return origin;
  }

  /** Returns the listener's origin. */
  #serve(port: number, handler: (request: Request) => Response | Promise<Response>): string {
    const options = { hostname: "127.0.0.1", port, signal: this.#closing.signal, onListen() {} };
    return `http://127.0.0.1:${Deno.serve(options, handler).addr.port}`;
  }

  #refuse({ method, url }: Request): Response {
    this.refused.push(`${method} ${url}`);
    return new Response("the provider is stopped", { status: 403 });
  }
}
