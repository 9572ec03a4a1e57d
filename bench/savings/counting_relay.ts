// Stands between a cache and the model server, and counts the inputs that reach the model.

export class CountingRelay implements AsyncDisposable {
  inputCount = 0;
  /** The key that callers must send. Only the relay has the user's own. */
  readonly key: string = `sk-${crypto.randomUUID()}`;
  readonly #server: Deno.HttpServer<Deno.NetAddr>;

  constructor(endpoint: URL, apiKey: string) {
    const address = { hostname: "127.0.0.1", port: 0, onListen(): void {} };
    this.#server = Deno.serve(address, async (request) => {
      if (
        request.headers.get("authorization") !== `Bearer ${this.key}` || request.method !== "POST"
      ) {
        return new Response(null, { status: 403 });
      }
      const body = await request.text();
      const type = { "content-type": "application/json" };
      const headers = { ...type, authorization: `Bearer ${apiKey}` };
      this.inputCount += [JSON.parse(body).input].flat().length;
      try {
        const answer = await fetch(endpoint, { method: "POST", headers, body, redirect: "error" });
        return new Response(await answer.bytes(), { status: answer.status, headers: type });
      } catch (error) {
        return new Response(`cannot reach ${endpoint.host}: ${(error as Error).cause ?? error}`, {
          status: 502,
        });
      }
    });
  }

  get url(): string {
    return `http://127.0.0.1:${this.#server.addr.port}`;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.shutdown();
  }
}
