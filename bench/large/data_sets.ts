// The data sets of `bench:large`, each sized for a `maxmemory` of 8 GiB in mayfly and in Redis.
import { randomBytes } from "node:crypto";
import { Buffer } from "node:buffer";
import {
  type Argument,
  encodeCommands,
  ErrorReply,
  type RespClient,
} from "../../tests/support/clients/resp_client.ts";

export interface DataSet {
  readonly name: string;
  readonly count: number;
  /** Runs before the first write. A server that rejects it is left out. */
  readonly setUp?: readonly string[];
  /** Returns the commands that store the elements with these IDs. */
  write(ids: readonly string[]): Argument[][];
  /** A command whose reply is, or starts with, the number of elements. */
  readonly size: readonly string[];
  /** Returns a command, and the last string or number of its reply if the element is intact. */
  probe(id: string): [command: string[], expected: string];
}

const ID_DIGITS = 9;
const PLACEHOLDER = "#".repeat(ID_DIGITS);
export const BATCH_SIZE = 200;

/** Random text, which LZF does not compress. */
const text = (bytes: number): string => randomBytes(bytes).toString("base64").slice(0, bytes);
const SHORT = text(64), MEMBER = text(191);
/** With an ID, this has the size of 1,536 float32s. As such, all of them are finite. */
const VECTOR = text(6144 - ID_DIGITS).replace(/(..).(.?)/g, "$1<$2");

export const DATA_SETS: readonly DataSet[] = [{
  name: "keys",
  count: 50_000_000,
  write: (ids) => [["MSET", ...ids.flatMap((id) => [`key:${id}`, id + SHORT])]],
  size: ["DBSIZE"],
  probe: (id) => [["GET", `key:${id}`], id + SHORT],
}, {
  name: "hash",
  count: 1_000_000,
  write: (ids) => [["HSET", "large", ...ids.flatMap((id) => [id, id + VECTOR])]],
  size: ["HLEN", "large"],
  probe: (id) => [["HGET", "large", id], id + VECTOR],
}, {
  name: "list",
  count: 1_000_000,
  write: (ids) => [["RPUSH", "large", ...ids.map((id) => id + VECTOR)]],
  size: ["LLEN", "large"],
  probe: (id) => [["LINDEX", "large", String(Number(id))], id + VECTOR],
}, {
  name: "stream",
  count: 1_000_000,
  write: (ids) => ids.map((id) => ["XADD", "large", `1${id}-0`, "vector", id + VECTOR]),
  size: ["XLEN", "large"],
  probe: (id) => [["XRANGE", "large", `1${id}`, `1${id}`], id + VECTOR],
}, {
  name: "set",
  count: 20_000_000,
  write: (ids) => [["SADD", "large", ...ids.map((id) => id + MEMBER)]],
  size: ["SCARD", "large"],
  probe: (id) => [["SISMEMBER", "large", id + MEMBER], "1"],
}, {
  name: "zset",
  count: 20_000_000,
  write: (ids) => [["ZADD", "large", ...ids.flatMap((id) => [id, id + MEMBER])]],
  size: ["ZCARD", "large"],
  probe: (id) => [["ZRANK", "large", id + MEMBER], String(Number(id))],
}, {
  name: "index",
  count: 750_000,
  setUp: "FT.CREATE all SCHEMA id TAG v VECTOR FLAT 6 TYPE FLOAT32 DIM 1536 DISTANCE_METRIC L2"
    .split(" "),
  write: (ids) => ids.map((id) => ["HSET", `doc:${id}`, "id", id, "v", id + VECTOR]),
  size: ["FT.SEARCH", "all", "*", "LIMIT", "0", "0", "TIMEOUT", "0"],
  probe: (id) => [
    ["FT.SEARCH", "all", `(@id:{${id}})=>[KNN 1 @v $v]`, "NOCONTENT", "DIALECT", "2"]
      .concat("PARAMS", "2", "v", id + VECTOR),
    `doc:${id}`,
  ],
}];

export function idOf(number: number): string {
  return String(number).padStart(ID_DIGITS, "0");
}

/** Stores the elements `[from, end)`. One request is reused, so that the client costs little CPU. */
export async function store(
  client: RespClient,
  set: DataSet,
  from: number,
  end: number,
): Promise<void> {
  const commands = set.write(Array(BATCH_SIZE).fill(PLACEHOLDER));
  const request = Buffer.from(encodeCommands(commands));
  const offsets = [...request.toString("latin1").matchAll(new RegExp(PLACEHOLDER, "g"))]
    .map(({ index }) => index);
  const idsPerElement = offsets.length / BATCH_SIZE;
  for (let first = from; first < end; first += BATCH_SIZE) {
    offsets.forEach((offset, i) => {
      let number = first + Math.floor(i / idsPerElement);
      for (let digit = ID_DIGITS - 1; digit >= 0; digit--) {
        request[offset + digit] = 48 + number % 10;
        number = number / 10 | 0;
      }
    });
    await client.send(request);
    for (const _ of commands) {
      const reply = await client.reply();
      if (reply instanceof ErrorReply) throw new Error(`at ${first}: ${Deno.inspect(reply)}`);
    }
  }
}
