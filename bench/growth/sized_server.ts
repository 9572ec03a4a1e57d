// An in-process engine that runs the growth benchmark's scripts at one dataset size.
import { EngineClient, errorOf, parseReplies } from "../../tests/support/engine/engine_client.ts";
import { EnginePath } from "../../tests/support/engine/engine_path.ts";
import { expand, type Request } from "./script.ts";

export class SizedServer {
  readonly #engine = new EnginePath(null, [], { hasIndexMemory: true, clock: "system" }).engine;
  readonly #clients: EngineClient[] = [];
  /** Other clients that are neither blocked nor subscribed. */
  readonly #idle: EngineClient[] = [];
  readonly #main = this.#connect();

  constructor(readonly size: number) {}

  /** Bytes of shared memory that keys and values take. */
  get storeBytes(): number {
    return this.#engine.store.account.usedBytes;
  }

  /**
   * Runs a script once. Throws on an error reply, because a rejected command says nothing about
   * growth.
   */
  async check(script: string): Promise<void> {
    for (const { text, isFromOther } of expand(script, this.size)) {
      if (isFromOther) this.#sendFromOther(text, true);
      else rejectErrors(await this.#main.send(text), text);
    }
  }

  /** Runs requests without parsing their replies. */
  async run(requests: readonly Request[]): Promise<void> {
    for (const { text, isFromOther } of requests) {
      if (isFromOther) this.#sendFromOther(text, false);
      else await this.#main.send(text);
    }
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  #sendFromOther(text: string, isChecked: boolean): void {
    const client = this.#idle.pop() ?? this.#connect();
    void client.send(text).then((replies) => {
      if (isChecked) rejectErrors(replies, text);
      if (client.session.subscriptions === null) this.#idle.push(client);
    });
  }

  #connect(): EngineClient {
    const client = new EngineClient(this.#engine);
    this.#engine.services.sessions.set(client.session.id, client.session);
    this.#clients.push(client);
    return client;
  }
}

export function rejectErrors(replies: Uint8Array, request: string): void {
  const error = parseReplies(replies).map(errorOf).find((text) => text !== null);
  if (error !== undefined) throw new Error(`${JSON.stringify(request.slice(0, 120))}: ${error}`);
}
