// Microbenchmarks of a command's whole path without a socket: parser, engine, store and reply.
//
// MAYFLY_BENCH_TOY shrinks the store, which only proves that the benchmarks run.
import { EnginePath } from "../tests/support/engine/engine_path.ts";
import { isToy } from "./toy_size.ts";

const KEYS = isToy ? 1_000 : 100_000;
const KEY_BYTES = 16;
const VALUE_BYTES = 64;
const PIPELINE = 16;
const MGET_KEYS = 100;
/** Prepared commands per kind: enough that a key is rarely reused while still in the CPU cache. */
const PREPARED_COMMANDS = isToy ? 64 : 65_536;
/** Commands (for MGET, keys) per timed call: enough to hide the timer's overhead. */
const COMMANDS_PER_CALL = isToy ? 32 : 1_024;
const VALUE = "v".repeat(VALUE_BYTES);
const OK_BYTES = "+OK\r\n".length;
const HIT_BYTES = `$${VALUE_BYTES}\r\n${VALUE}\r\n`.length;

function keyName(number: number): string {
  return `key:${String(number).padStart(KEY_BYTES - 4, "0")}`;
}

let state = 12345;
/** Returns a number from 0 to 1, from a fixed seed. */
function random(): number {
  state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
  return state / 2 ** 32;
}

function randomKey(): string {
  return keyName(Math.floor(random() * KEYS));
}

function command(...words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
}

/**
 * Encoded request batches of one kind, stored contiguously to keep cache misses out of the result.
 */
class Requests {
  readonly #views: Uint8Array[];
  #next = 0;

  constructor(batches: number, make: () => string) {
    const texts = Array.from({ length: batches }, make);
    const bytes = new TextEncoder().encode(texts.join(""));
    let start = 0;
    this.#views = texts.map((text) => bytes.subarray(start, start += text.length));
  }

  next(): Uint8Array {
    this.#next = this.#next + 1 === this.#views.length ? 0 : this.#next + 1;
    return this.#views[this.#next];
  }
}

const path = createPath();

function createPath(): EnginePath {
  const path = new EnginePath(null, [], { clock: "system" });
  for (let number = 0; number < KEYS; number++) {
    path.run(new TextEncoder().encode(command("SET", keyName(number), VALUE)), OK_BYTES);
  }
  return path;
}

/**
 * Registers a benchmark. Each timed call runs about COMMANDS_PER_CALL commands (for MGET, keys), so
 * divide the reported time by the count in its name.
 */
function bench(
  name: string,
  perBatch: number,
  replyBytes: number,
  make: () => string,
  on: EnginePath = path,
): void {
  const requests = new Requests(Math.ceil(PREPARED_COMMANDS / perBatch), make);
  const batches = Math.ceil(COMMANDS_PER_CALL / perBatch);
  Deno.bench({ name: `${name}, ${KEYS} keys (x${batches * perBatch})` }, () => {
    for (let i = 0; i < batches; i++) on.run(requests.next(), replyBytes);
  });
}

function pipeline(make: () => string): () => string {
  return () => Array.from({ length: PIPELINE }, make).join("");
}

const get = () => command("GET", randomKey());
const set = () => command("SET", randomKey(), VALUE);
bench(`GET, pipeline ${PIPELINE}`, PIPELINE, PIPELINE * HIT_BYTES, pipeline(get));
bench(`SET, pipeline ${PIPELINE}`, PIPELINE, PIPELINE * OK_BYTES, pipeline(set));
/** Leases on unrelated keys, a few per shard, as when clients are computing values. */
const LEASES = 200;
const leased = createPath();
for (let i = 0; i < LEASES; i++) leased.replies(`GETLEASE lease:${i} LEASE 3600000\r\n`);
const allOk = PIPELINE * OK_BYTES;
bench(`SET beside ${LEASES} leases, pipeline ${PIPELINE}`, PIPELINE, allOk, pipeline(set), leased);
const setWithTtl = () => command("SET", randomKey(), VALUE, "EX", "1000");
bench(`SET EX, pipeline ${PIPELINE}`, PIPELINE, PIPELINE * OK_BYTES, pipeline(setWithTtl));
bench("GET, one a batch", 1, HIT_BYTES, get);
bench("SET, one a batch", 1, OK_BYTES, set);
bench(
  `MGET of ${MGET_KEYS}`,
  MGET_KEYS,
  `*${MGET_KEYS}\r\n`.length + MGET_KEYS * HIT_BYTES,
  () => command("MGET", ...Array.from({ length: MGET_KEYS }, randomKey)),
);

const HASHES = isToy ? 100 : 20_000;
const FIELDS = 20;
const FIELD_VALUE = "w0000000";
const fieldName = (number: number) => `feat${String(number).padStart(4, "0")}`;
const hashName = (number: number) => `hash:${String(number).padStart(12, "0")}`;
const randomHash = () => hashName(Math.floor(random() * HASHES));
const allFields = Array.from({ length: FIELDS }, (_, i) => fieldName(i));
const pairs = allFields.flatMap((name) => [name, FIELD_VALUE]);
const CREATED_BYTES = `:${FIELDS}\r\n`.length;
for (let number = 0; number < HASHES; number++) {
  path.run(new TextEncoder().encode(command("HSET", hashName(number), ...pairs)), CREATED_BYTES);
}
const fieldBytes = `$8\r\n${FIELD_VALUE}\r\n`.length;
const MIDDLE = fieldName(FIELDS >> 1);
const hget = () => command("HGET", randomHash(), MIDDLE);
bench(`HGET, pipeline ${PIPELINE}`, PIPELINE, PIPELINE * fieldBytes, pipeline(hget));
const hset = () => command("HSET", randomHash(), MIDDLE, FIELD_VALUE);
bench(`HSET, pipeline ${PIPELINE}`, PIPELINE, PIPELINE * ":0\r\n".length, pipeline(hset));
const hgetall = () => command("HGETALL", randomHash());
const hgetallBytes = `*${FIELDS * 2}\r\n`.length + FIELDS * 2 * fieldBytes;
bench(`HGETALL of ${FIELDS}`, PIPELINE, PIPELINE * hgetallBytes, pipeline(hgetall));
const hmget = () => command("HMGET", randomHash(), ...allFields);
const hmgetBytes = `*${FIELDS}\r\n`.length + FIELDS * fieldBytes;
bench(`HMGET of ${FIELDS}`, PIPELINE, PIPELINE * hmgetBytes, pipeline(hmget));
