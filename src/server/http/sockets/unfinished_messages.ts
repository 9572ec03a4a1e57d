// A limit on the memory of the WebSocket messages that a worker is still receiving.
//
// The runtime buffers the fragments of a message without any limit, and reports only the whole
// message. What it holds is therefore estimated: the bytes that the kernel has received, less those
// of the messages delivered.
import { Buffer } from "node:buffer";
import { receivedBytes } from "../../../runtime/received_bytes.ts";

/** The interval between checks. It grows with the clients, so that checking takes under 1 %. */
const CHECK_MS_MIN = 50, CHECK_MS_PER_CLIENT = 0.1;
/** An allowance for the headers of frames and TLS records, per message and per byte. */
const HEADER_BYTES = 64, HEADER_FRACTION = 1 / 8;

interface Input {
  readonly fd: number;
  /** How many of the received bytes belong to the handshake or to delivered messages. */
  deliveredBytes: number;
  unfinishedBytes: number;
}

export class UnfinishedMessages<Client> {
  readonly #inputs = new Map<Client, Input>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly bytesMax: () => number,
    private readonly drop: (client: Client, bytes: number) => void,
  ) {}

  add(client: Client, fd: number): void {
    this.#inputs.set(client, { fd, deliveredBytes: receivedBytes(fd), unfinishedBytes: 0 });
    if (this.#inputs.size === 1) this.#schedule();
  }

  delete(client: Client): void {
    this.#inputs.delete(client);
    if (this.#inputs.size === 0) clearTimeout(this.#timer);
  }

  noteDelivered(client: Client, message: string): void {
    const input = this.#inputs.get(client);
    if (input === undefined) return;
    input.deliveredBytes += HEADER_BYTES + Buffer.byteLength(message) * (1 + HEADER_FRACTION);
  }

  #schedule(): void {
    const delayMs = Math.max(CHECK_MS_MIN, this.#inputs.size * CHECK_MS_PER_CLIENT);
    this.#timer = setTimeout(() => this.#check(), delayMs);
  }

  /** Drops the clients with the longest unfinished messages until the rest is within the limit. */
  #check(): void {
    this.#schedule();
    let excessBytes = -this.bytesMax();
    for (const input of this.#inputs.values()) {
      const bytes = receivedBytes(input.fd);
      input.deliveredBytes = Math.min(bytes, input.deliveredBytes);
      input.unfinishedBytes = Math.floor(bytes - input.deliveredBytes);
      excessBytes += input.unfinishedBytes;
    }
    if (excessBytes <= 0) return;
    const longest = [...this.#inputs].sort(([, a], [, b]) => b.unfinishedBytes - a.unfinishedBytes);
    for (const [client, { unfinishedBytes }] of longest) {
      if (excessBytes <= 0) break;
      excessBytes -= unfinishedBytes;
      this.drop(client, unfinishedBytes);
    }
  }
}
