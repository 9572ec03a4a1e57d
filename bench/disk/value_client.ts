// A client of `bench:disk` for RESP and memcached, which spends little CPU on large values.
import { Buffer } from "node:buffer";
import type { Protocol } from "../peers/load/requests.ts";

const HEAD_BYTES_MAX = 512;
const encoder = new TextEncoder();

export interface Address {
  readonly port: number;
  readonly protocol: Protocol;
}

/**
 * A client whose values start with their key, which every read checks. The rest of a value is
 * incompressible.
 */
export class ValueClient implements Disposable {
  readonly #input: Buffer;
  #value: Buffer | null = null;

  private constructor(
    readonly conn: Deno.TcpConn,
    readonly isResp: boolean,
    readonly valueBytes: number,
  ) {
    this.#input = Buffer.alloc(valueBytes + HEAD_BYTES_MAX);
  }

  static async open({ port, protocol }: Address, valueBytes: number): Promise<ValueClient> {
    const conn = await Deno.connect({ hostname: "127.0.0.1", port });
    conn.setNoDelay(true);
    return new ValueClient(conn, protocol === "resp", valueBytes);
  }

  /** Returns false if the server rejects the value. */
  async set(key: string): Promise<boolean> {
    const { valueBytes } = this, value = this.#value ??= noise(valueBytes + HEAD_BYTES_MAX + 2);
    const head = this.isResp
      ? `*3\r\n$3\r\nSET\r\n$${key.length}\r\n${key}\r\n$${valueBytes}\r\n`
      : `set ${key} 0 0 ${valueBytes}\r\n`;
    value.write(head + key, HEAD_BYTES_MAX - head.length);
    value.write("\r\n", HEAD_BYTES_MAX + valueBytes);
    await this.#send(value.subarray(HEAD_BYTES_MAX - head.length));
    return /^(?:\+OK|STORED)/.test((await this.#readLine()).line);
  }

  /** Returns whether the key has a value. */
  async get(key: string): Promise<boolean> {
    const request = this.isResp
      ? `*2\r\n$3\r\nGET\r\n$${key.length}\r\n${key}\r\n`
      : `get ${key}\r\n`;
    await this.#send(encoder.encode(request));
    let { line, filled } = await this.#readLine();
    if (line === "$-1" || line === "END" || line.startsWith("SERVER_ERROR")) return false;
    if (!line.endsWith(String(this.valueBytes))) throw new Error(`GET ${key}: ${line}`);
    const start = line.length + 2, end = start + this.valueBytes + (this.isResp ? 2 : 7);
    while (filled < end) filled += await this.#read(filled);
    if (this.#input.toString("latin1", start, start + key.length) !== key) {
      throw new Error(`${key} has a wrong value`);
    }
    return true;
  }

  async exists(key: string): Promise<boolean> {
    await this.#send(encoder.encode(`*2\r\n$6\r\nEXISTS\r\n$${key.length}\r\n${key}\r\n`));
    return (await this.#readLine()).line === ":1";
  }

  [Symbol.dispose](): void {
    this.conn.close();
  }

  async #send(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) at += await this.conn.write(bytes.subarray(at));
  }

  async #read(at: number): Promise<number> {
    const count = await this.conn.read(this.#input.subarray(at));
    if (count === null) throw new Error("the server closed the connection");
    return count;
  }

  async #readLine(): Promise<{ line: string; filled: number }> {
    for (let filled = 0;;) {
      filled += await this.#read(filled);
      const end = this.#input.subarray(0, filled).indexOf(10);
      if (end >= 0) return { line: this.#input.toString("latin1", 0, end - 1), filled };
    }
  }
}

function noise(count: number): Buffer {
  const bytes = Buffer.alloc(count);
  for (let at = 0; at < count; at += 65_536) {
    crypto.getRandomValues(bytes.subarray(at, at + 65_536));
  }
  return bytes;
}
