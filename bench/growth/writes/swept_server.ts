// An in-process engine with a WAL, which measures the rows of the write sweep at one size.
import { Buffer } from "node:buffer";
import type { Store } from "../../../src/store/store.ts";
import { EngineClient } from "../../../tests/support/engine/engine_client.ts";
import { LoggedPath } from "../../../tests/support/engine/logged_path.ts";
import { expand } from "../script.ts";
import { rejectErrors } from "../sized_server.ts";
import { freeBytesFor, type WriteCost } from "./law.ts";
import { MemoryPeak } from "./memory_peak.ts";
import { duringSnapshot, WatchedDisk } from "./paused_snapshot.ts";
import type { Dataset, Row } from "./rows.ts";
import { TurnTimer } from "./turn_timer.ts";

/** Small, so that a record of the whole key spills into the store, as that of a huge key does. */
const RING_BYTES: number = 2 ** 20;
/** Only the other keys have a TTL, so only they are evicted. */
const FLAGS: readonly string[] = ["--maxmemory-policy", "volatile-lru"];
const OTHER_KEYS: string = "* SET o# {pad} EX 9999999";
const CLEAN_UP: string = "SELECT 1; DEL k; SELECT 0; DEL k t";
/** After these commands, the whole database is built again. */
const CHANGES_DATABASE: RegExp = /^(FLUSHALL|SWAPDB|FT\.(CREATE|ALTER|_SHARD))/;
const REPLY_ARGUMENT: string = "$7\r\n{reply}\r\n";

export interface Situation {
  readonly hasSnapshot: boolean;
  /** Leaves only the memory free that the law allows the command. */
  readonly isFull: boolean;
  /** Runs between the preparation and the command. */
  readonly onPrepared?: (() => Promise<void>) | undefined;
}

export class SweptServer {
  readonly #logged: LoggedPath<WatchedDisk> = new LoggedPath(
    FLAGS,
    RING_BYTES,
    new WatchedDisk(),
    null,
    {
      hasIndexMemory: true,
    },
  );
  readonly #store: Store = this.#logged.path.engine.store;
  readonly #client: EngineClient = new EngineClient(
    this.#logged.path.engine,
    () => this.#logged.write(),
  );
  readonly #peak: MemoryPeak = new MemoryPeak(this.#store.shards[0].banks);
  readonly #size: number;
  readonly #otherKeys: string;
  #isBuilt: boolean = false;
  #hasOtherKeys: boolean = false;
  #keyBytes: number = 0;

  constructor(readonly dataset: Dataset, keyCount: number) {
    this.#size = keyCount * (dataset.scale ?? 1);
    this.#otherKeys = expand(OTHER_KEYS, keyCount)[0].text;
    // FT._SHARD accepts only other nodes.
    this.#client.session.isNode = dataset.isFromNode ?? false;
  }

  /** Runs a row once. Throws on an error reply, except for lack of memory in a full cache. */
  async measure(row: Row, { hasSnapshot, isFull, onPrepared }: Situation): Promise<WriteCost> {
    const store: Store = this.#store;
    const request: string = (await this.#prepare(row)).repeat(row.repeats);
    await onPrepared?.();
    const limitBytes: number = store.account.limitBytes;
    const loggedBefore: number = this.#logged.writtenBytes;
    const evictedBefore: number = store.totals().evicted;
    if (isFull) {
      store.account.limitBytes = store.account.usedBytes + freeBytesFor(row, this.#keyBytes);
    }
    this.#peak.reset();
    const timer: TurnTimer = new TurnTimer();
    const reply: Uint8Array = await this.#time(request, hasSnapshot, timer);
    this.#logged.write();
    store.account.limitBytes = limitBytes;
    const isRejected: boolean = isFull && textOf(reply.subarray(0, 4)) === "-OOM";
    if (!isRejected) rejectErrors(reply, request);
    const evictions: number = isRejected ? Infinity : store.totals().evicted - evictedBefore;
    if (evictions > 0) this.#hasOtherKeys = false;
    if (CHANGES_DATABASE.test(row.command)) this.#isBuilt = false;
    return {
      loggedBytes: (this.#logged.writtenBytes - loggedBefore) / row.repeats,
      peakBytes: this.#peak.extraBytes,
      evictions,
      cpuUs: timer.totalUs / row.repeats,
      waitUs: timer.longestUs,
      keyBytes: this.#keyBytes,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#run("FLUSHALL SYNC");
    this.#client.close();
  }

  #time(request: string, hasSnapshot: boolean, timer: TurnTimer): Promise<Uint8Array> {
    let reply!: Promise<Uint8Array>;
    const start = (): void => {
      reply = timer.timeStart(() => this.#client.send(request));
    };
    if (hasSnapshot) duringSnapshot(this.#logged, start);
    else start();
    return timer.timeRest(reply);
  }

  /** Restores the dataset, runs the row's preparation, and returns the request to measure. */
  async #prepare({ before, command }: Row): Promise<string> {
    await this.#run(CLEAN_UP);
    if (!this.#isBuilt) await this.#build();
    if (!this.#hasOtherKeys) await this.#client.send(this.#otherKeys);
    this.#hasOtherKeys = true;
    for (const shard of this.#store.shards) this.#store.compactor.compactFully(shard);
    await this.#run("COPY d k");
    await this.#run(this.dataset.reset ?? "");
    this.#logged.path.clock.advance(1000);
    const reply: string = await this.#run(before);
    return expand(command, this.#size)[0].text.replace(REPLY_ARGUMENT, () => argumentOf(reply));
  }

  async #build(): Promise<void> {
    await this.#run("FLUSHALL SYNC");
    this.#hasOtherKeys = false;
    await this.#run(this.dataset.setup);
    this.#keyBytes = Number(await this.#client.command("MEMORY", "USAGE", "d", "SAMPLES", "0"));
    this.#isBuilt = true;
  }

  /** Runs a script, and returns the raw reply to its last command. */
  async #run(script: string): Promise<string> {
    let reply: Uint8Array = new Uint8Array(0);
    for (const command of script === "" ? [] : script.split("; ")) {
      reply = await this.#client.send(expand(command, this.#size)[0].text);
      rejectErrors(reply, command);
      this.#logged.write();
    }
    return textOf(reply);
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

/** Encodes a bulk string, or the first integer in another reply, as an argument. */
function argumentOf(reply: string): string {
  if (reply.startsWith("$")) return reply;
  const digits: string = /:(\d+)/.exec(reply)![1];
  return `$${digits.length}\r\n${digits}\r\n`;
}
