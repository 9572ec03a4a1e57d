// Streams this server's data to a client as an RDB file, while other clients keep writing.
//
//   $EOF:mark CRLF | the file | mark
//
// Keys are listed shard by shard and read with DUMP, so each value is as it was at one moment.
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import { DATABASE_COUNT } from "../../limits.ts";
import { RdbFileWriter } from "../../rdb/file_writer.ts";
import { readFunctions } from "../../rdb/functions.ts";
import type { Session } from "../../session.ts";
import { isInSlots, record, type Shard, type Store } from "../../store/store.ts";
import { listedSlots } from "../context/listed_slots.ts";
import type { InternalClient, Services } from "../services.ts";
import { sleep } from "../../runtime/sleep.ts";

const CHAINS_PER_STEP = 32;
const UNSENT_BYTES_MAX = 1 << 20;
const DRAIN_POLL_MS = 2;
/** The most attempts to read a key whose expiry time changes during the read. */
const READ_TRIES_MAX = 3;
const ERROR_PREFIX = 45, BULK_PREFIX = 36;
const encoder = new TextEncoder();

export class RdbTransfer {
  readonly #writer = new RdbFileWriter((bytes) => this.#push(bytes.slice()));
  readonly #client: InternalClient;

  constructor(readonly store: Store, readonly services: Services, readonly session: Session) {
    this.#client = services.openClient!();
  }

  /**
   * Sends the file. Returns early if the client disconnects. After a failure the client is
   * disconnected without the final mark, so it knows that the file is incomplete.
   */
  async send(hasKeys: boolean): Promise<void> {
    const mark = crypto.getRandomValues(new Uint8Array(20)).toHex();
    this.#push(encoder.encode(`$EOF:${mark}\r\n`));
    // Without READONLY, a replica would redirect every read to its primary.
    if (this.services.cluster !== null) await this.#run([["READONLY"]]);
    const [, libraries] = await this.#run([["CLIENT", "NO-TOUCH", "ON"], ["FUNCTION", "DUMP"]]);
    for (const code of readFunctions(libraries as Uint8Array, Infinity) as Uint8Array[]) {
      this.#writer.library(code);
    }
    for (let number = 0; hasKeys && number < DATABASE_COUNT; number++) {
      const database = this.services.settings.databaseAt(number);
      if (this.store.entryCounts(database).entries === 0) continue;
      await this.#run([["SELECT", String(number)]]);
      for (const shard of this.store.shards) await this.#sendShard(shard, number, database);
    }
    if (this.session.isClosing) return;
    this.#writer.finish();
    this.#push(encoder.encode(mark));
  }

  async #sendShard(scanned: Shard, number: number, database: number): Promise<void> {
    const { store, session } = this, small: Uint8Array[] = [], large: Uint8Array[] = [];
    let cursor = 0;
    const visit = (shard: Shard, ref: number) => {
      if (record.databaseOf(shard, ref) !== database || !isInSlots(shard, ref, listedSlots(this))) {
        return;
      }
      const start = record.keyStartOf(shard, ref), end = start + record.keyBytesOf(shard, ref);
      // Skip keys that have already been sent. A scan repeats keys if the index shrinks, and Redis
      // rejects a file with a duplicate key.
      const address = store.hash(shard.view, start, end, database) >>> shard.addressShift;
      if (isScannedBefore(address, cursor)) return;
      (record.isIndirect(shard, ref) ? large : small).push(shard.u8.slice(start, end));
    };
    do {
      if (session.isClosing) return;
      cursor = store.scanDatabase(scanned, cursor, CHAINS_PER_STEP, database, visit);
      await this.#sendKeys(number, small.splice(0));
      for (const key of large.splice(0)) await this.#sendKeys(number, [key]);
      await this.services.yieldToClients();
    } while (cursor !== 0);
  }

  async #sendKeys(number: number, keys: readonly Uint8Array[]): Promise<void> {
    const { session } = this;
    for (let reads = 1; keys.length > 0 && !session.isClosing; reads++) {
      const replies = await this.#run(
        keys.flatMap((key) => [["PEXPIRETIME", key], ["DUMP", key], ["PEXPIRETIME", key]]),
      );
      keys = keys.filter((key, i) => {
        const [before, payload, after] = replies.slice(3 * i, 3 * i + 3);
        if (!(payload instanceof Uint8Array) || after === -2) return false;
        if (before !== after && reads < READ_TRIES_MAX) return true;
        this.#writer.entry(number, key, payload, Math.max(0, after as number));
        return false;
      });
      while (session.bufferedBytes().output > UNSENT_BYTES_MAX && !session.isClosing) {
        await sleep(DRAIN_POLL_MS);
      }
    }
  }

  /**
   * Runs commands through the internal client, and returns their replies, with strings as bytes. A
   * MOVED error yields null. Any other error also aborts the transfer.
   */
  async #run(commands: Parameters<InternalClient>[0]): Promise<(Uint8Array | number | null)[]> {
    const cursor = new ReplyCursor(await this.#client(commands));
    return commands.map(([name]) => {
      const type = cursor.type();
      if (type === BULK_PREFIX) {
        const length = cursor.number();
        return length < 0 ? null : cursor.bytes.subarray(cursor.skip(length), cursor.at - 2);
      }
      const text = cursor.text();
      if (type !== ERROR_PREFIX) return Number(text);
      if (!text.startsWith("MOVED ") && !this.session.isClosing) {
        this.services.log("warning", `SYNC was aborted, because ${name} failed: ${text}`);
        this.session.isClosing = true;
      }
      return null;
    });
  }

  #push(bytes: Uint8Array): void {
    this.session.push(bytes, Infinity);
  }
}

/**
 * Returns whether a scan that has reached `cursor` has already visited the bucket `address`.
 * Cursors count with their bits reversed, so the lowest differing bit decides the order.
 */
function isScannedBefore(address: number, cursor: number): boolean {
  const different = address ^ cursor;
  return (different & -different & cursor) !== 0;
}
