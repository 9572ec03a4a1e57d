// Calls on strings at the boundaries between storage forms, whose replies must match Redis's.
import type { Call } from "./redis_calls.ts";

/**
 * The longest string that is stored in its record, in one part, in a few parts, and in parts at
 * all.
 */
const EDGES = [8_000, 8_168, 16_384, 65_536, 458_752];

/**
 * Every way to create, read and change a string of this length. Changes cross it by a few bytes.
 */
function callsAt(bytes: number): Call[] {
  const middle = bytes >>> 1;
  return [
    `SETRANGE v ${bytes - 10} 0123456789`,
    `SETRANGE v ${middle} middle`,
    "SETRANGE v 3 begin",
    "STRLEN v",
    "GET v",
    "OBJECT ENCODING v",
    `GETRANGE v ${middle - 2} ${middle + 8}`,
    "GETRANGE v -3 -1",
    "SUBSTR v 1 -2",
    `GETRANGE v ${bytes - 2} ${bytes + 100}`,
    "MGET v nobody v",
    "BITCOUNT v",
    `BITCOUNT v ${middle} ${middle + 3}`,
    "BITCOUNT v -17 -9 BIT",
    "BITPOS v 1",
    `BITPOS v 1 ${middle + 6}`,
    "BITPOS v 0 -4",
    `GETBIT v ${bytes * 8 - 1}`,
    `GETBIT v ${bytes * 8}`,
    `SETBIT v ${bytes * 8 - 1} 0`,
    `BITFIELD v GET u16 ${middle * 8} SET i9 ${middle * 8 + 5} 77 INCRBY u8 ${(bytes - 1) * 8} 9`,
    "INCR v",
    "INCRBYFLOAT v 1",
    "GETEX v EX 1000",
    "TTL v",
    "COPY v copy",
    "TTL copy",
    "COPY v copy",
    "COPY v copy REPLACE",
    "APPEND v abc",
    "GETRANGE v -7 -1",
    "TTL v",
    `SETRANGE v ${bytes + 1} xyz12`,
    `SETBIT v ${bytes * 8 + 70} 1`,
    "GET v",
    "PERSIST v",
    "BITOP OR either v copy",
    "BITOP XOR differ copy v",
    "BITOP NOT copy copy",
    "MGET either differ copy",
    "RENAME copy moved",
    "RENAMENX moved either",
    "RENAMENX moved copy",
    "BITCOUNT copy",
    "GETSET copy short",
    "APPEND copy er",
    "SET v next GET",
    "GET v",
    `APPEND fresh x`,
    `SETRANGE fresh ${bytes - 1} end`,
    "GETRANGE fresh -4 -1",
    `BITFIELD bits SET u8 ${(bytes - 1) * 8} 255`,
    "BITCOUNT bits",
    `SETBIT bit ${bytes * 8} 1`,
    "STRLEN bit",
    "GETDEL fresh",
    "MSET v again either again",
    "DEL v copy moved either differ bits bit",
    "DBSIZE",
  ];
}

export const VALUE_EDGE_GROUPS: Readonly<Record<string, readonly Call[]>> = Object.fromEntries(
  EDGES.map((edge) => [
    `strings of ${edge} bytes and one more or less`,
    [edge - 1, edge, edge + 1].flatMap(callsAt),
  ]),
);
