// Starts a server with the model proxy, and sends requests to it.
import { connect, plain } from "../clients/resp_client.ts";
import { until } from "../polling.ts";
import { type RunningServer, type ServerOptions, startServer } from "../servers/server.ts";
import { MockModel } from "./mock_model.ts";

export interface Received {
  readonly status: number;
  readonly headers: Headers;
  /** The proxy's member of Cache-Status, without its name and key. */
  readonly cache: string;
  /** What arrived, even if the body was cut. */
  readonly text: string;
  readonly isCut: boolean;
}

export const CHAT = "/v1/chat/completions", EMBEDDINGS = "/v1/embeddings";

/** A cacheable chat request. */
export function chat(content: string, fields: object = {}): object {
  return { model: "m", temperature: 0, messages: [{ role: "user", content }], ...fields };
}

export function proxyFlags(upstream: string): string[] {
  return ["--proxy", upstream, "--proxy-port", "0"];
}

/** For tests that count the calls for old vectors. */
export const NO_AUDITS: readonly string[] = ["--proxy-audit-share", "0"];

export class ProxyClient {
  constructor(readonly server: RunningServer, readonly port: number) {}

  static async of(server: RunningServer): Promise<ProxyClient> {
    const find = () => /proxy on port (\d+)/.exec(server.output().stderr);
    return new ProxyClient(server, Number((await until("the proxy's port is logged", find))[1]));
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`;
  }

  /** Resolves with the headers. An object is sent as JSON. */
  open(path: string, body: object | string, headers = {}, signal?: AbortSignal): Promise<Response> {
    const isRaw = typeof body === "string" || body instanceof Uint8Array ||
      body instanceof ReadableStream;
    return fetch(this.url + path, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: isRaw ? body as BodyInit : JSON.stringify(body),
      redirect: "manual",
      signal: signal ?? null,
    });
  }

  async post(path: string, body: object | string, headers = {}): Promise<Received> {
    return await received(await this.open(path, body, headers));
  }

  /** Sends bytes that `fetch` would change or refuse. Returns the whole response as text. */
  async raw(head: string): Promise<string> {
    const connection = await Deno.connect({ hostname: "127.0.0.1", port: this.port });
    await connection.write(new TextEncoder().encode(`${head}\r\nconnection: close\r\n\r\n`));
    return await new Response(connection.readable).text();
  }

  async command(...args: (string | Uint8Array)[]): Promise<unknown> {
    using client = await connect(this.server.port);
    return plain(await client.command(...args));
  }

  /** Sums the samples of `/metrics` that start with this text, and have this label. */
  async metric(start: string, label = ""): Promise<number> {
    const text = await (await fetch(`http://127.0.0.1:${this.server.httpPort}/metrics`)).text();
    return text.split("\n").filter((line) => line.startsWith(start) && line.includes(label))
      .reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  }

  /** Waits until so many requests have checked the lease of a running call, to join it. */
  async untilJoined(count: number, before = 0): Promise<void> {
    const checks = () => this.leaseChecks();
    await until(`${count} requests have joined`, checks, (now) => now >= before + count);
  }

  async leaseChecks(): Promise<number> {
    const info = String(await this.command("INFO", "commandstats"));
    return Number(/^cmdstat_lease:calls=(\d+)/m.exec(info)?.[1] ?? 0);
  }

  /** Waits until the proxy holds no buffer and no lease. */
  async untilIdle(): Promise<void> {
    for (const name of ["mayfly_proxy_buffer_bytes", "mayfly_namespace_leases"]) {
      await until(`${name} is 0`, () => this.metric(name), (value) => value === 0);
    }
  }
}

export async function received(response: Response): Promise<Received> {
  const { status, headers, body } = response, decoder = new TextDecoder();
  let text = "", isCut = false;
  try {
    for await (const piece of body ?? []) text += decoder.decode(piece, { stream: true });
  } catch {
    isCut = true;
  }
  const cache = headers.get("cache-status")?.split("mayfly; ").at(-1)?.split("; key=")[0] ?? "";
  return { status, headers, cache, text, isCut };
}

/** Returns the entry's key that a response names in Cache-Status. */
export function keyOf({ headers }: Received): string {
  return /; key="(.*)"$/.exec(headers.get("cache-status")!)![1];
}

/** A simulated model, and a server with two workers in front of it. */
export async function startProxy(options: ServerOptions = {}) {
  const model = await MockModel.start();
  const flags = [...proxyFlags(model.url), ...options.flags ?? []];
  const server = await startServer({ workers: 2, ...options, flags });
  return {
    model,
    server,
    proxy: await ProxyClient.of(server),
    async [Symbol.asyncDispose]() {
      await model[Symbol.asyncDispose]();
      await server[Symbol.asyncDispose]();
    },
  };
}

/** Runs named steps on one proxy. Each starts with an empty cache, and must leave nothing behind. */
export async function proxySteps(
  t: Deno.TestContext,
  { model, proxy }: { model: MockModel; proxy: ProxyClient },
  steps: Record<string, () => Promise<void>>,
): Promise<void> {
  for (const [name, step] of Object.entries(steps)) {
    await t.step(name, async () => {
      model.reset();
      await proxy.command("FLUSHALL");
      await proxy.command("CONFIG", "RESETSTAT");
      await step();
      await proxy.untilIdle();
    });
  }
}

/** Returns the remedies by their reason, and clears them. */
export async function takeAdvice(proxy: ProxyClient): Promise<Record<string, string>> {
  const lines = String(await proxy.command("INFO", "proxy")).matchAll(
    /reason="(.*?)",.*remedy="(.*)"/g,
  );
  await proxy.command("CONFIG", "RESETSTAT");
  return Object.fromEntries(lines.map(([, reason, remedy]) => [reason, remedy]));
}
