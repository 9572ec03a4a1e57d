// An HTTP client with one connection at a time. Unlike Deno's clients, it never repeats a request.
import { Buffer } from "node:buffer";

export class SingleConnection implements Disposable {
  #conn: Deno.Conn | null = null;

  constructor(readonly url: string) {}

  /** Sends short ASCII text. Resolves to the status, or to "closed" if the answer does not arrive. */
  async post(body: string): Promise<number | "closed"> {
    const { hostname, port, pathname } = new URL(this.url);
    const head = `POST ${pathname} HTTP/1.1\r\nhost: ${hostname}\r\ncontent-length: ${body.length}`;
    const buffer = Buffer.alloc(4096);
    this.#conn ??= await Deno.connect({ hostname, port: Number(port) });
    await this.#conn.write(Buffer.from(`${head}\r\n\r\n${body}`));
    let text = "";
    while (!isComplete(text)) {
      const count = await this.#conn.read(buffer).catch(() => null);
      if (count === null) {
        this[Symbol.dispose]();
        return "closed";
      }
      text += buffer.toString("latin1", 0, count);
    }
    return Number(text.split(" ")[1]);
  }

  [Symbol.dispose](): void {
    this.#conn?.close();
    this.#conn = null;
  }
}

export async function postOnNewConnection(url: string, body: string): Promise<number | "closed"> {
  using client = new SingleConnection(url);
  return await client.post(body);
}

function isComplete(response: string): boolean {
  const sized = /^content-length: (\d+)[^]*?\r\n\r\n([^]*)/m.exec(response);
  return sized === null ? response.endsWith("\r\n0\r\n\r\n") : sized[2].length >= Number(sized[1]);
}
