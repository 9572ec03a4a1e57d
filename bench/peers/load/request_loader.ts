// Sends arbitrary requests over one pipelined connection, to load test data.
import { ReplyScanner } from "../../../src/cli/client/reply_scanner.ts";
import { readReplies } from "../../../src/cli/client/closed_loop.ts";
import { writeAll } from "../../../src/cli/client/socket.ts";
import { type LoadConnection, openSocket } from "./load_connection.ts";

// A batch is small enough for its replies to fit the socket buffers, so writing all of it before
// reading cannot deadlock.
const BATCH_REQUESTS = 100;
const BATCH_CHARACTERS = 1 << 20;
const READ_BYTES = 64 * 1024;
const NUMBER_DIGITS = 12;
const encoder = new TextEncoder();

/** Encodes a request as RESP. The words must be ASCII. */
export function request(words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
}

/** Returns `<name>:<index>`, with the index padded to 12 digits as redis-benchmark does. */
export function numberedKey(name: string, index: number): string {
  return `${name}:${String(index).padStart(NUMBER_DIGITS, "0")}`;
}

/** Sends the requests `wordsOf(0)` to `wordsOf(count - 1)`. Throws if any reply is an error. */
export async function sendRequests(
  port: number,
  count: number,
  wordsOf: (index: number) => readonly string[],
): Promise<void> {
  const scanner = new ReplyScanner("resp", -1);
  const socket = await openSocket(port);
  const connection: LoadConnection = { socket, scanner, readBuffer: new Uint8Array(READ_BYTES) };
  try {
    for (let index = 0; index < count;) {
      let text = "", requests = 0;
      while (index < count && requests < BATCH_REQUESTS && text.length < BATCH_CHARACTERS) {
        text += request(wordsOf(index++));
        requests++;
      }
      await writeAll(socket, encoder.encode(text));
      await readReplies(connection, requests);
      if (scanner.errors > 0) throw new Error(`filling the server got "${scanner.firstError}"`);
    }
  } finally {
    socket.close();
  }
}

/** Sends the bare name. A server that has the command replies with an arity error. */
export async function hasCommand(port: number, name: string): Promise<boolean> {
  try {
    await sendRequests(port, 1, () => [name]);
    return true;
  } catch (error) {
    return !/unknown command/i.test(String(error));
  }
}
