// A relay with TLS in front of an S3 server, which records the requests, and lets a test delay or break them.
import { once } from "node:events";
import { type IncomingMessage, request, type ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { makeCertificates } from "./certificates.ts";

/** It runs before a request is relayed. If it ends the response, the request is not relayed. */
type Hook = (request: IncomingMessage, response: ServerResponse) => unknown;

export class S3Relay implements Disposable {
  readonly requests: IncomingMessage[] = [];
  hook: Hook = () => {};
  /** The number of further downloads that break off after their first bytes. */
  breakCount = 0;
  readonly #server: Server;

  private constructor(readonly target: string, folder: string) {
    const [key, cert] = ["key", "cert"].map((it) => Deno.readTextFileSync(`${folder}/${it}.pem`));
    this.#server = createServer({ key, cert }, (...exchange) => void this.#relay(...exchange));
  }

  /** Writes its authority's certificate to `folder/ca.pem`, which needs openssl. */
  static async start(target: string, folder: string): Promise<S3Relay> {
    await makeCertificates(folder);
    const relay = new S3Relay(target, folder);
    await once(relay.#server.listen(0, "127.0.0.1"), "listening");
    return relay;
  }

  /** With a name in place of an address, the SDK would by default put the bucket into the host. */
  get endpoint(): string {
    return `https://localhost:${(this.#server.address() as AddressInfo).port}`;
  }

  get downloads(): IncomingMessage[] {
    return this.requests.filter(({ headers }) => headers.range !== undefined);
  }

  [Symbol.dispose](): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  async #relay(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    this.requests.push(incoming);
    await this.hook(incoming, response);
    if (response.writableEnded) return;
    const { method, headers, url } = incoming;
    request(this.target + url, { method, headers }, (answer) => {
      response.writeHead(answer.statusCode!, answer.headers);
      response.on("close", () => answer.destroy());
      if (headers.range === undefined || this.breakCount === 0) return void answer.pipe(response);
      this.breakCount--;
      answer.once(
        "data",
        (chunk) => response.write(chunk.subarray(0, 10), () => response.destroy()),
      );
    }).on("error", () => response.destroy()).end();
  }
}
