// The wire format of a command that is forwarded to another node, and of its reply.
//
//   both      40 bytes: ID of the requesting node | int32 worker · request number
//   command   int32 group · consistency level · database · count
//             | each argument: int32 length, bytes
//             | int32 lease holders: the connection · its user
//             | int32 1 if the client is GLIDE, otherwise 0 or absent
//             | int32 2 to ask for RESP2, otherwise absent
//   reply     RESP3, or RESP2 if it was asked for
//
// A worker that sends to one node puts that node's ID first, which the cluster thread then replaces.
const NODE_BYTES = 40;
const WORKER_AT = 40;
const REQUEST_NUMBER_AT = 44;
const GROUP_AT = 48;
const LEVEL_AT = 52;
const DATABASE_AT = 56;
const COUNT_AT = 60;
const ARGUMENTS_AT = 64;
const REPLY_AT = 48;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export interface NodeCommand {
  /** The shard group that owns the keys. */
  readonly group: number;
  readonly level: number;
  readonly database: number;
  /** Starts with the command's name. */
  readonly args: readonly Uint8Array[];
  /** Identifies the client in the leases of cache rules. */
  readonly holders?: readonly [connection: number, user: number];
  /** Whether the client needs GLIDE's replies. It is sent only together with `holders`. */
  readonly isGlide?: boolean;
  /** Whether the client needs the replies of RESP2. It is sent only together with `holders`. */
  readonly isResp2?: boolean;
}

export function encodeCommand(command: NodeCommand): Uint8Array {
  const { group, level, database, args, holders, isGlide, isResp2 } = command;
  const client = isResp2 ? [isGlide ? 1 : 0, 2] : isGlide ? [1] : [];
  const trailer = holders === undefined ? [] : [...holders, ...client];
  const length = args.reduce((sum, arg) => sum + 4 + arg.length, ARGUMENTS_AT);
  const bytes = new Uint8Array(length + 4 * trailer.length);
  const view = viewOf(bytes);
  view.setInt32(GROUP_AT, group, true);
  view.setInt32(LEVEL_AT, level, true);
  view.setInt32(DATABASE_AT, database, true);
  view.setInt32(COUNT_AT, args.length, true);
  let at = ARGUMENTS_AT;
  for (const arg of args) {
    view.setInt32(at, arg.length, true);
    bytes.set(arg, at + 4);
    at += 4 + arg.length;
  }
  trailer.forEach((word, i) => view.setInt32(at + 4 * i, word, true));
  return bytes;
}

export function decodeCommand(bytes: Uint8Array): NodeCommand {
  const view = viewOf(bytes), args: Uint8Array[] = [];
  let at = ARGUMENTS_AT;
  for (let left = view.getInt32(COUNT_AT, true); left > 0; left--) {
    const end = at + 4 + view.getInt32(at, true);
    args.push(bytes.subarray(at + 4, end));
    at = end;
  }
  return {
    group: groupOf(bytes),
    level: view.getInt32(LEVEL_AT, true),
    database: view.getInt32(DATABASE_AT, true),
    args,
    ...at < bytes.length && { holders: [view.getInt32(at, true), view.getInt32(at + 4, true)] },
    ...at + 8 < bytes.length && { isGlide: view.getInt32(at + 8, true) === 1 },
    ...at + 12 < bytes.length && { isResp2: view.getInt32(at + 12, true) === 2 },
  };
}

export function groupOf(bytes: Uint8Array): number {
  return viewOf(bytes).getInt32(GROUP_AT, true);
}

/** Returns the part of a request or reply that identifies the request. */
export function returnAddressOf(message: Uint8Array): Uint8Array {
  return message.subarray(0, REPLY_AT);
}

export function replyOf(message: Uint8Array): Uint8Array {
  return message.subarray(REPLY_AT);
}

export function setNode(bytes: Uint8Array, node: string): void {
  encoder.encodeInto(node, bytes.subarray(0, NODE_BYTES).fill(0));
}

export function nodeOf(bytes: Uint8Array): string {
  return decoder.decode(bytes.subarray(0, NODE_BYTES)).replace(/\0+$/, "");
}

export function setRequestNumber(bytes: Uint8Array, worker: number, number: number): void {
  const view = viewOf(bytes);
  view.setInt32(WORKER_AT, worker, true);
  view.setInt32(REQUEST_NUMBER_AT, number, true);
}

export function workerOf(bytes: Uint8Array): number {
  return viewOf(bytes).getInt32(WORKER_AT, true);
}

export function requestNumberOf(bytes: Uint8Array): number {
  return viewOf(bytes).getInt32(REQUEST_NUMBER_AT, true);
}

function viewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}
