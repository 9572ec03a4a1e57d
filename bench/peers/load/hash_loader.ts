// Loads a server with hashes of one shape, and verifies a sample of them.
import { ReplyScanner } from "../../../src/cli/client/reply_scanner.ts";
import { readReplies } from "../../../src/cli/client/closed_loop.ts";
import { writeAll } from "../../../src/cli/client/socket.ts";
import { type LoadConnection, openSocket } from "./load_connection.ts";
import { numberedKey, request, sendRequests } from "./request_loader.ts";

const READ_BYTES = 64 * 1024;
const SAMPLE_HASHES = 100;
const FIELD_DIGITS = 4;

/** Hashes named `<name>:<number>`, whose field names and values are 8 bytes each. */
export interface HashShape {
  readonly name: string;
  readonly count: number;
  readonly fields: number;
}

/** Returns an 8-byte field name. */
export function fieldName(index: number): string {
  return `feat${String(index).padStart(FIELD_DIGITS, "0")}`;
}

/** Returns an 8-byte value. It is not an integer, which Redis would store more compactly. */
export function fieldValue(hash: number, field: number): string {
  return `v${String((hash * 31 + field) % 1e6).padStart(7, "0")}`;
}

/** Writes all the hashes. Throws if any reply is an error. */
export async function loadHashes(port: number, shape: HashShape): Promise<void> {
  await sendRequests(port, shape.count, (index) => hsetWords(shape, index));
}

/** Throws unless a sample of the hashes has all fields, each with a value of 8 bytes. */
export async function requireHashes(port: number, shape: HashShape): Promise<void> {
  const socket = await openSocket(port);
  const names = Array.from({ length: shape.fields }, (_, field) => fieldName(field));
  try {
    for (let i = 0; i < SAMPLE_HASHES; i++) {
      const index = Math.floor(shape.count / SAMPLE_HASHES * i);
      const scanner = new ReplyScanner("resp", 8);
      const connection: LoadConnection = {
        socket,
        scanner,
        readBuffer: new Uint8Array(READ_BYTES),
      };
      await writeAll(
        socket,
        encoder.encode(request(["HMGET", numberedKey(shape.name, index), ...names])),
      );
      await readReplies(connection, 1);
      const { values, misses, errors, wrongLengths } = scanner;
      if (values !== shape.fields || misses + errors + wrongLengths > 0) {
        throw new Error(
          `${
            numberedKey(shape.name, index)
          } has ${values} of ${shape.fields} fields, ${wrongLengths} of them wrong`,
        );
      }
    }
  } finally {
    socket.close();
  }
}

function hsetWords(shape: HashShape, index: number): string[] {
  const words = ["HSET", numberedKey(shape.name, index)];
  for (let field = 0; field < shape.fields; field++) {
    words.push(fieldName(field), fieldValue(index, field));
  }
  return words;
}

const encoder = new TextEncoder();
