// Replicates one primary into the target. Three loops run concurrently: one receives the primary's
// data into temporary files, one applies it, and one asks the primary how far it has written.
//
// A lost link resumes at the last byte received. If the connection to the target is lost, it is
// unknown which commands the target has applied, so the follower starts again from a new snapshot.
//
// A new snapshot is also needed if the primary's `repl-backlog-size` no longer covers the gap. That
// primary's keys are then deleted from the target and copied again. Expiry follows the primary, so
// a lagging target loses no key whose TTL was extended. After a restart of the primary, the target may
// have the only copy, so the follower applies what it has received and fails instead.
//
// The primary must allow PSYNC, REPLCONF and INFO, and in a cluster also CLUSTER SLOTS, MYID and
// NODES. The follower never reports the primary's full offset (see `replication_link.ts`). So
// SHUTDOWN there waits for its whole `shutdown-timeout`, and a FAILOVER without a real replica
// waits until it times out or is aborted.
import { formatMemorySize } from "../../config/memory_size.ts";
import { ConnectionError, type Endpoint, ErrorReply } from "../client/connection.ts";
import { CommandBatch } from "./command_batch.ts";
import { FileSource } from "./file_source.ts";
import { type FollowedPrimary, keepsData, type Position } from "./followed_primary.ts";
import { DIALECT_NOTE } from "./import_source.ts";
import { CONNECTIONS, ImportTally, ImportTarget, storeDefinitions } from "./import_target.ts";
import { LogReader, textOf } from "./log_reader.ts";
import { Replayer } from "./replayer.ts";
import { type History, IS_TEMPORARY, ReplicationLink } from "./replication_link.ts";
import type { SkippedKeys } from "./skipped_keys.ts";
import { sleep } from "../../runtime/sleep.ts";
import { copyablePart } from "./table_selection.ts";
import { withAbsoluteTtl } from "./write_times.ts";

export const POLL_MS = 200;
const RETRY_MS = 1000;
const REFUSALS_MAX = 3;
const NEEDS_PSYNC =
  "--follow needs PSYNC, which managed services forbid: stop the writers, and run mayfly import without --follow";
/** A replayed script would count relative TTLs from the wrong time. */
const NEEDS_EFFECTS =
  "replicates whole scripts: set lua-replicate-commands to yes, and start again";
const SOURCE_LOST =
  "has restarted or was reloaded, and may have lost data. The target keeps its keys: switch to it, " +
  "or, if the source is complete, run FLUSHALL on the target and start again";
/** After a stop signal, the longest wait for the next bytes that the primary has written. */
const LAST_BYTES_WAIT_MS = 3000;
/** The target has caught up if it has applied all writes that the primary had this long ago. */
const CAUGHT_UP_MS = 1000;

export class Follower implements Disposable {
  /** The offset up to which the target has the primary's data. Null until a snapshot is loaded. */
  appliedOffset: number | null = null;
  /** The primary's offset after `stop()`, or null if the primary could not be asked. */
  finalOffset: number | null = null;
  #history: History | null = null;
  #link: ReplicationLink | null = null;
  #isLinked = false;
  #tally: ImportTally | null = null;
  #snapshot: FileSource | null = null;
  /** The primary's most recently polled position. */
  #latestPosition: Position | null = null;
  /** The oldest polled position that the target has not reached yet. */
  #awaitedPosition: Position | null = null;
  /** The newest polled position that the target has reached. */
  #reachedPosition: Position | null = null;
  /** The newest polled position in the stream that the target's keys come from. */
  #copiedPosition: Position | null = null;
  #hasSourceLostData = false;
  #isStopping = false;
  #isReceiving = true;
  #isClosed = false;
  #hasWritten = false;
  /** These functions wake the apply loop and the poll loop. */
  #wake: () => void = () => {};
  #endPause: () => void = () => {};

  /** `notify` prints a message about the link. */
  constructor(
    readonly primary: FollowedPrimary,
    readonly target: Endpoint,
    readonly skipped: SkippedKeys,
    readonly notify: (message: string) => void,
  ) {}

  get name(): string {
    return this.primary.endpoint.name;
  }

  /** Replicates until `stop()`. Throws if it cannot continue. */
  async run(): Promise<void> {
    this.#latestPosition = await this.primary.position();
    await Promise.all([this.#receive(), this.#poll(), this.#apply()]);
    if (this.#hasSourceLostData) throw new Error(`${this.name} ${SOURCE_LOST}`);
  }

  /** Makes `run()` end when everything that the primary has written until now is applied. */
  stop(): void {
    this.#isStopping = true;
    this.#endPause();
  }

  /**
   * The replication lag: the time since the primary was at the position that the target has
   * reached.
   */
  get lagMs(): number {
    return performance.now() - (this.#reachedPosition?.askedAtMs ?? -Infinity);
  }

  /** The number of keys stored from the current snapshot. */
  get storedKeys(): number {
    return this.#tally?.stored ?? 0;
  }

  get primaryLink(): Position["primaryLink"] {
    return this.#latestPosition?.primaryLink;
  }

  get isCaughtUp(): boolean {
    return this.#isLinked && this.primaryLink !== "down" && this.lagMs < CAUGHT_UP_MS;
  }

  get lagBytes(): number {
    return Math.max(0, (this.#latestPosition?.offset ?? 0) - (this.appliedOffset ?? 0));
  }

  /** Describes what the follower is doing other than applying changes, or returns null. */
  get activity(): string | null {
    if (this.primaryLink === "down") return "waiting for the source to reach its primary";
    const bytes = this.#link?.snapshotBytes ?? 0;
    if (!this.#isLinked && this.#isReceiving) {
      if (bytes > 0) return `receiving the snapshot: ${formatMemorySize(bytes)}`;
      return this.#history === null ? "waiting for the snapshot" : "reconnecting";
    }
    if (this.appliedOffset !== null) return null;
    return `loading the snapshot: ${Math.floor((this.#snapshot?.part ?? 0) * 100)} %`;
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    this.#stopReceiving();
    this.#replaceHistory(null);
    this.primary[Symbol.dispose]();
  }

  // ---- the primary ------------------------------------------------------------------------------

  async #receive(): Promise<void> {
    for (let reported = "", refusals = 0; this.#isReceiving;) {
      try {
        using link = this.#link = new ReplicationLink(this.primary.endpoint);
        const old = this.#history,
          history = await link.synchronize(old, this.#latestPosition!.sourceMs);
        if (history !== old && !await this.#mayLoad(history)) {
          history[Symbol.dispose]();
          continue;
        }
        if (history !== old) this.#replaceHistory(history);
        // The primary agreed to resume, but we have discarded that history meanwhile. Start again.
        else if (history !== this.#history) continue;
        if (old !== null) {
          this.notify(
            history === old
              ? `${this.name}: resumed at offset ${history.receivedOffset}`
              : `${this.name} cannot resume at offset ${old.receivedOffset}: loading a new snapshot`,
          );
        }
        this.#isLinked = true;
        reported = "";
        await link.receive(history, () => {
          history.times.note(history.receivedOffset, this.primary.nowMs);
          this.#wake();
        });
      } catch (error) {
        const { message } = error as Error;
        // A reverse proxy may close the connection instead of replying with an error.
        const isClosedAtOnce = !this.#hasWritten && this.#link?.snapshotBytes === 0 &&
          message.includes("closed") && ++refusals === REFUSALS_MAX;
        if (isClosedAtOnce || message.includes("rejected PSYNC")) {
          throw new Error(`${message}. ${NEEDS_PSYNC}`);
        }
        if (!isTemporary(error)) throw error;
        if (this.#isReceiving && message !== reported) {
          this.notify(`${reported = message}; reconnecting`);
        }
      }
      this.#isLinked = false;
      this.#link = null;
      // Wait longer if there is no snapshot yet, because each attempt may cost the primary a new
      // one.
      if (this.#isReceiving) await sleep(this.#history === null ? RETRY_MS : POLL_MS);
    }
  }

  /** Returns whether a new snapshot may replace the target's keys. Stops the follower if none may. */
  async #mayLoad({ id }: History): Promise<boolean> {
    const copied = this.#copiedPosition;
    if (copied === null) {
      this.#copiedPosition = { ...this.#latestPosition!, id };
      return true;
    }
    const receivedAtMs = performance.now();
    while (this.#isReceiving && this.#latestPosition!.askedAtMs < receivedAtMs) {
      await sleep(POLL_MS / 4);
    }
    const position = this.#latestPosition!;
    if (!this.#isReceiving || position.id !== id) return false;
    this.#hasSourceLostData = !keepsData(copied, position);
    if (this.#hasSourceLostData) this.#stopReceiving();
    else this.#copiedPosition = position;
    return !this.#hasSourceLostData;
  }

  async #poll(): Promise<void> {
    while (!this.#isClosed && !this.#hasSourceLostData) {
      const isLast = this.#isStopping, { endpoint } = this.primary;
      const position = await this.primary.position().catch((error) => {
        if (!isTemporary(error)) throw error;
        return null;
      });
      if (this.primary.endpoint.name !== endpoint.name) this.#link?.[Symbol.dispose]();
      this.#latestPosition = position ?? this.#latestPosition;
      if (position !== null && position.id === this.#history?.id) this.#copiedPosition = position;
      // Writes arrive late during a snapshot or on a broken link, but the position still dates them.
      const history = this.#link?.created ?? this.#history;
      if (position?.id === history?.id) history?.times.note(position!.offset, this.primary.nowMs);
      this.#noteProgress();
      this.#link?.acknowledge(this.appliedOffset ?? 0);
      if (isLast) return await this.#receiveUpTo(position);
      if (this.#isStopping) continue;
      await new Promise<void>((done) => setTimeout(this.#endPause = done, POLL_MS));
    }
  }

  async #receiveUpTo(last: Position | null): Promise<void> {
    let seenOffset = -1, seenAtMs = 0;
    for (let history = this.#history; history !== null && last !== null; history = this.#history) {
      const { id, receivedOffset } = history;
      if (id === last.id) this.finalOffset = last.offset;
      if (id === last.id && receivedOffset >= last.offset) break;
      if (receivedOffset !== seenOffset) seenOffset = receivedOffset, seenAtMs = performance.now();
      if (performance.now() - seenAtMs > LAST_BYTES_WAIT_MS) break;
      await sleep(1);
    }
    this.#stopReceiving();
  }

  #stopReceiving(): void {
    this.#isReceiving = false;
    this.#link?.[Symbol.dispose]();
    this.#wake();
  }

  #replaceHistory(history: History | null): void {
    this.#history?.[Symbol.dispose]();
    this.#history = history;
    this.#tally = this.#snapshot = null;
    this.appliedOffset = this.finalOffset = null;
    this.#awaitedPosition = this.#reachedPosition = null;
    this.#wake();
  }

  #noteProgress(): void {
    const isOwn = (position: Position | null) => position?.id === this.#history?.id;
    for (const position of [this.#awaitedPosition, this.#latestPosition]) {
      if (position === null || !isOwn(position)) continue;
      if (position.offset <= (this.appliedOffset ?? -1)) this.#reachedPosition = position;
    }
    const awaited = this.#awaitedPosition;
    if (awaited === null || !isOwn(awaited) || awaited.offset <= (this.appliedOffset ?? -1)) {
      this.#awaitedPosition = this.#latestPosition;
    }
  }

  // ---- the target -------------------------------------------------------------------------------

  async #apply(): Promise<void> {
    while (this.#isReceiving || this.#history !== null) {
      const history = this.#history;
      if (history === null) {
        await this.#idle();
        continue;
      }
      using target = new Replayer(this.target, this.skipped);
      try {
        await this.#open(target);
        await this.#loadSnapshot(history, target);
        await this.#applyStream(history, target);
        if (history === this.#history) return;
      } catch (error) {
        if (history !== this.#history) continue;
        if (!(error instanceof ConnectionError)) throw error;
        this.notify(`${error.message}; starting again from a new snapshot`);
        this.#replaceHistory(null);
        this.#link?.[Symbol.dispose]();
      }
    }
  }

  /** Connects to the target, and retries while it is restarting. */
  async #open(target: Replayer): Promise<void> {
    for (;;) {
      try {
        await target.open();
        return void await target.run([["DBSIZE"]]);
      } catch (error) {
        if (!(error instanceof ConnectionError) || !this.#isReceiving) throw error;
        target.disconnect();
        await sleep(POLL_MS);
      }
    }
  }

  async #loadSnapshot(history: History, target: Replayer): Promise<void> {
    const { snapshot, sourceMs } = history, setup = replayAt(sourceMs);
    const tally = this.#tally = new ImportTally(this.skipped);
    await target.run([setup]);
    if (this.#hasWritten) await this.#deleteOwnKeys(target);
    if (this.#hasWritten && !this.primary.isInCluster) await target.run([["FUNCTION", "FLUSH"]]);
    this.#hasWritten = true;
    const choice = { matches: null, database: null, replaces: true, nowMs: sourceMs };
    const source = this.#snapshot = new FileSource(snapshot.read, choice, {
      size: snapshot.unreadBytes,
      isChecked: false,
      isPreamble: true,
      fail: (error) => {
        throw new Error(`the snapshot of ${this.name} cannot be read: ${(error as Error).message}`);
      },
      close: () => snapshot[Symbol.dispose](),
    });
    const node = { ...this.target, setup }, mode = { stopsWhenFull: true, skipsExisting: true };
    const targets = Array.from({ length: CONNECTIONS }, () => new ImportTarget(node, tally, mode));
    try {
      // Wait for all transfers even if one fails, so that none is in flight during the next
      // snapshot.
      const results = await Promise.allSettled(
        targets.map((each) => source.transfer((batch, database) => {
          const isBatch = batch instanceof CommandBatch;
          return each.store(
            isBatch ? copyablePart(batch, database, this.skipped) : batch,
            database,
          );
        })),
      );
      for (const result of results) if (result.status === "rejected") throw result.reason;
      await storeDefinitions(source.definitions(), targets[0], true, tally);
      if (tally.needsDialect) this.notify(DIALECT_NOTE);
    } finally {
      source.close();
      for (const each of targets) each.close();
    }
    // A snapshot from a replica may be followed by commands without a SELECT.
    target.add(["SELECT", String(source.streamDatabase)]);
  }

  /** Applies the replication stream until it has ended, or the history has been replaced. */
  async #applyStream(history: History, target: Replayer): Promise<void> {
    const log = new LogReader(history.stream.read, history.startOffset);
    // The next batch is read while the target applies the previous one.
    let applying = Promise.resolve();
    while (history === this.#history) {
      const isLast = !this.#isReceiving;
      let isDrained = false, isAckRequested = false;
      target.add(replayAt(Math.max(history.sourceMs, this.#reachedPosition?.sourceMs ?? 0)));
      while (!target.isFull && !isDrained) {
        const commands = log.next();
        isDrained = commands === null;
        for (const words of commands ?? []) {
          const name = textOf(words[0]);
          if (name.startsWith("EVAL")) throw new Error(`${this.name} ${NEEDS_EFFECTS}`);
          isAckRequested ||= name === "REPLCONF";
          if (this.primary.isInCluster && name.startsWith("FLUSH")) {
            await applying;
            await target.flush();
            await this.#deleteOwnKeys(target);
          } else target.add(withAbsoluteTtl(name, words, history.times.advanceTo(log.offset)));
        }
      }
      const { offset } = log;
      await applying;
      applying = target.flush().then(() => {
        if (history !== this.#history) return;
        this.appliedOffset = offset;
        this.#noteProgress();
        if (isAckRequested) this.#link?.acknowledge(offset);
      });
      applying.catch(() => {});
      if (!isDrained) continue;
      await applying;
      if (isLast) return;
      if (history.stream.unreadBytes === 0 && this.#isReceiving) await this.#idle();
    }
    await applying;
  }

  async #deleteOwnKeys(target: Replayer): Promise<void> {
    if (!this.primary.isInCluster) return void await target.run([["FLUSHALL"]]);
    for await (const keys of target.scan(["SCAN"])) {
      await target.run(keys.filter((key) => this.primary.owns(key)).map((key) => ["UNLINK", key]));
    }
  }

  /** Waits to be woken, for at most POLL_MS, so that a lost connection to the target is noticed. */
  async #idle(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(this.#wake = resolve, POLL_MS);
    await promise;
    clearTimeout(timer);
  }
}

function replayAt(sourceMs: number): string[] {
  return ["CLIENT", "REPLAY", "ON", String(sourceMs)];
}

function isTemporary(error: unknown): error is Error {
  return error instanceof ConnectionError ||
    error instanceof ErrorReply && IS_TEMPORARY.test(error.reason);
}
