// Shared set-up of the tests of client-side caching.
import { connect, plain, type Reply, type RespClient } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import type { RunningServer } from "../../support/servers/server.ts";

export const decoder = new TextDecoder();

/** A client of RESP3 with a cache of its own, as libraries have them. */
export class CachingClient {
  readonly copies = new Map<string, Reply>();
  /** Replies that are waited for, in their order. */
  readonly #waiting: ((reply: Reply) => void)[] = [];
  readonly #client: RespClient;
  #isOver = false;

  private constructor(client: RespClient) {
    this.#client = client;
    void this.#read();
  }

  static async open(port: number, ...options: string[]): Promise<CachingClient> {
    const client = await connect(port);
    await client.command("HELLO", "3");
    await client.command("CLIENT", "TRACKING", "ON", ...options);
    return new CachingClient(client);
  }

  async #read(): Promise<void> {
    while (!this.#isOver) {
      const reply = await this.#client.reply(60_000).catch(() => undefined);
      if (reply === undefined) return;
      if (Array.isArray(reply) && plain(reply[0]) === "invalidate") this.#forget(reply[1]);
      else this.#waiting.shift()!(reply);
    }
  }

  #forget(keys: Reply): void {
    if (keys === null) this.copies.clear();
    else for (const key of keys as Uint8Array[]) this.copies.delete(decoder.decode(key));
  }

  /** The copy, or what the server has, which is kept from then on. */
  async get(key: string): Promise<Reply> {
    const copy = this.copies.get(key);
    if (copy !== undefined) return copy;
    // What is told of the key before this reply was of an older value.
    const sent = this.#client.send(`GET ${key}\r\n`);
    const value = await new Promise<Reply>((resolve) =>
      this.#waiting.push((reply) => {
        this.copies.set(key, reply);
        resolve(reply);
      })
    );
    await sent;
    return value;
  }

  close(): void {
    this.#isOver = true;
    this.#client.close();
  }
}

/** Waits until no copy differs from what the server has. */
export async function settled(
  server: RunningServer,
  clients: readonly CachingClient[],
): Promise<void> {
  using asker = await connect(server.port);
  const stale = async () => {
    const wrong: string[] = [];
    for (const [i, { copies }] of clients.entries()) {
      for (const [key, copy] of [...copies]) {
        const now = await asker.command("GET", key);
        if (`${plain(now)}` !== `${plain(copy)}`) wrong.push(`${i} ${key}: ${plain(copy)}`);
      }
    }
    return wrong;
  };
  await until("no client has an old value", stale, (wrong) => wrong.length === 0);
}
