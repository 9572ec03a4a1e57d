// One client over a socket: reads requests, has them run, sends the replies; knows no command.
//
// A client that leaves much unread has its next commands wait until it has read some of it, so memory is bounded whatever
// it asks for. Reading never waits for writing: a client that sends all it has before it reads would wait for ever. The
// engine's errors are not caught here: a broken invariant ends the process.
//
// The file is long because reading, running and writing share what is known of the client, and each waits for the others.
import type { Wait } from "../../commands/context/wait.ts";
import { DONE, FULL, WAIT } from "../../engine/run_result.ts";
import {
  COPIED_REPLY_BYTES_MAX,
  OUT_OF_LINE_BYTES_MIN,
  READ_BUFFER_BYTES_LARGE_MAX,
  READ_BUFFERS_LARGE_BYTES,
  REPLIES_GATHERED_BYTES,
  REQUEST_OVERHEAD_BYTES_MAX,
  SHARED_MESSAGE_BYTES_MIN,
  VECTOR_BYTES_MAX,
  WAITING_PIECE_BYTES,
  WATCHED_INPUT_BYTES,
} from "../../limits.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import type { RemainingKeys } from "../../engine/remaining_keys.ts";
import { fillPieces, gatherPieces } from "../../bytes/piecewise_bytes.ts";
import { type RequestBatch, STYLE_TEXT } from "../../protocol/request_batch.ts";
import { parseRequests } from "../../protocol/request_parser.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import type { InputHandler, Socket } from "../../runtime/socket.ts";
import { LONG_VALUE_BYTES_MAX, type StagedBlock } from "../../store/store.ts";
import { ClientSession, type SessionStart } from "../client_session.ts";
import type { ConnectionHost } from "./connection_host.ts";
import type { Backlog, BudgetClient } from "./output_budget.ts";
import { type OutputListener, OutputQueue } from "./output_queue.ts";
import { ReadAhead } from "./read_ahead.ts";
import { ReadBuffer } from "./read_buffer.ts";
import { READ_MAY_WAIT, type SessionTraffic } from "../../session.ts";

/** Replies that are gathered before they are handed over, in chunks; one read can ask for hundreds of MiB. */
const CHUNKS_GATHERED_MAX = 16;
/** Microtasks in which some writes settle that the socket takes at once. */
const SETTLED_AFTER = 16;
const PARKED_INPUT_BYTES_MAX = 65_536;

export class Connection extends ClientSession
  implements BudgetClient, InputHandler, OutputListener {
  readonly id: number;
  readonly readMode = READ_MAY_WAIT;

  readonly #host: ConnectionHost;
  readonly #socket: Socket;
  readonly #input: ReadBuffer;
  readonly #output: OutputQueue;
  /** What came while replies waited; null: nothing did. */
  #ahead: ReadAhead | null = null;
  /** Of a command whose reply is under way: what is to follow once the client has read some of it. */
  #remainingKeys: RemainingKeys | null = null;
  /** Ends the wait for the client to read; null: there is none. */
  #onRead: (() => void) | null = null;
  /** The server is stopping: the connection ends once the requests that have arrived are answered. */
  #isLast = false;
  /** What is no reply, and came while one was under way. */
  #pushed: Uint8Array[] = [];
  /** The wait of the running command, and the function that writes its reply. */
  #wait: Wait | null = null;
  #writeReply: (() => void) | null = null;
  #neededBytes = 0;
  /** The last read filled the buffer. */
  #wasFull = false;
  /** `handle()` has run the last read's requests. */
  #isHandled = false;
  /** What a request, or the rest of its reply, waits for. */
  #parked: Promise<void> | null = null;
  #staged: StagedBlock | null = null;
  #stagedAt = -1;
  /** Of a large value that is on its way into `#staged`: what has come, and where it stands in its request. */
  #receivedBytes = 0;
  #openAt = 0;
  #isClosed = false;
  /** The client has shut its sending half: nothing more comes. */
  #isReadOut = false;
  #receivedTotal = 0;
  #sentTotal = 0;
  #reads = 0;
  #countedInput = 0;
  #countedOutput = 0;
  /** Bytes of an unfinished request came since the last sweep, and when a sweep last saw the client busy. */
  #isReceiving = false;
  #busyAtMs = 0;
  /** Since when more of its replies are unread than the soft limit allows; 0: they are not. */
  #overSoftSinceMs = 0;

  constructor(host: ConnectionHost, socket: Socket, start: SessionStart) {
    super(start.isAuthenticated, start.address, start.localAddress, start.createdAtMs);
    const { pool, gate, round, turns } = host;
    this.#host = host;
    this.#socket = socket;
    this.#input = new ReadBuffer(host.largeBuffers);
    this.#output = new OutputQueue(socket, this, { pool, gate, round, turns: round && turns });
    this.id = start.id;
  }

  // ---- reading --------------------------------------------------------------------------------------

  /** Serves the client until either side ends it; rejects only if an invariant is broken. */
  async serve(): Promise<void> {
    const input = this.#input, { turns, round } = this.#host;
    while (!this.#isClosed && !this.isClosing) {
      if (this.#isLast && !this.#ahead?.filled) break;
      if (this.#wasFull && round !== null && turns.isDue) {
        // There is more to read, and it would be had at once.
        this.#wasFull = false;
        await turns.wait();
        continue;
      }
      if (round?.isPutOff) {
        // One who publishes to thousands would be ahead of them for ever.
        await round.ended();
        continue;
      }
      let count: number;
      try {
        count = await this.#read(input.space, this);
      } catch {
        break; // reset by the client, or closed by us
      }
      if (count === 0) {
        this.#isReadOut = true;
        break;
      }
      if (!this.#isHandled && !this.#receiveRequests(count)) continue;
      if (!this.#isHandled) this.#parked = this.#process();
      this.#isHandled = false;
      for (; this.#parked !== null; this.#parked = this.#process()) {
        await this.#parked;
        const needsInput = this.#wait !== null && this.#endWait();
        if (needsInput || this.#isClosed || this.isClosing) break;
      }
      this.#parked = null;
      if (this.#isValueOpen && !(await this.#receive(this.#staged!))) break;
      this.#prepareRead();
    }
    this.#finish();
  }

  announce(count: number): void {
    if (this.#input.filled === 0) this.#host.prefetch.add(this.#input, count, this.database);
  }

  /** One iteration of `serve()`, which continues only if there is something to wait for or the connection ends. */
  handle(count: number): Uint8Array | null {
    this.#host.prefetch.load();
    const isComplete = this.#receiveRequests(count);
    if (isComplete) this.#parked = this.#process();
    this.#isHandled = this.#parked !== null || this.#isValueOpen || this.#ahead !== null ||
      this.isClosing || this.#isLast;
    if (this.#isHandled) return null;
    if (isComplete) this.#prepareRead();
    // Preparing may have dropped the client.
    this.#isHandled = this.#isClosed;
    return this.#isClosed ? null : this.#input.space;
  }

  /** Takes the bytes of a read. Returns whether a request may be complete. */
  #receiveRequests(count: number): boolean {
    const input = this.#input;
    this.#countRead(count);
    this.#wasFull = input.filled + count === input.capacity;
    input.add(count);
    if (input.filled >= this.#neededBytes) return true;
    this.#isReceiving = true;
    return false;
  }

  #prepareRead(): void {
    this.#input.prepare(this.#neededBytes, this.#wasFull);
    this.#countBuffers();
  }

  /** A large value is being received straight into the store. */
  get #isValueOpen(): boolean {
    return this.#staged !== null && this.#stagedAt < 0;
  }

  #read(into: Uint8Array, handler?: InputHandler): Promise<number> {
    if (this.#ahead?.isIdle === false) return this.#ahead.read(into);
    this.#ahead = null;
    return this.#socket.read(into, handler);
  }

  /** Runs all requests that lie whole in the buffer; gives what to wait for if one of them has to. */
  #process(): Promise<void> | null {
    const { batch, engine, resp, text, out, limits } = this.#host, input = this.#input;
    limits.bulkBytesMax = this.#host.valueBytesMax();
    limits.outOfLineBytesMin = this.#outOfLineBytesMin();
    limits.inlineReply = engine.services.settings.inlineReply as 0 | 1 | 2;
    this.#host.gate?.begin();
    while (this.#remainingKeys !== null) {
      if (this.#hasMuchUnread()) return this.#untilRead();
      this.#replyOn(this.#remainingKeys);
    }
    let from = 0;
    this.#neededBytes = 0;
    let waitFor: Promise<void> | null = null;
    while (from < input.filled && !this.isClosing) {
      if (this.#hasMuchUnread()) {
        waitFor = this.#untilRead();
        break;
      }
      if ((waitFor = this.outputWait) !== null) break;
      batch.reset(input.bytes, input.view);
      batch.stagedAt = this.#stagedAt < 0 ? -1 : this.#stagedAt;
      batch.stagedValue = this.#staged;
      limits.authenticated = this.isAuthenticated;
      const end = parseRequests(batch, from, input.filled, limits);
      const isStagedUsed = batch.stagedArg >= 0;
      if (batch.commandCount > 0) {
        this.#boundReplies();
        if (end < input.filled && !isLookedAtSoon(batch, input.filled)) this.readDeadlineMs = -1;
        const result = engine.run(this, batch, 0, resp, text), { next, outcome } = result;
        // Held back, the value's command finds it when it runs; whether those behind it have run is no matter.
        if (isStagedUsed && batch.commandArg[next] > batch.stagedArg) this.#dropStaged();
        if (outcome !== DONE) {
          // None ran if the first was held back: it is parsed again when it may run.
          if (next > 0) from = batch.commandEnd[next - 1];
          batch.restoreLines(from);
          if (outcome === WAIT) waitFor = this.#startWait(result.wait, result.writeReply);
          else if (outcome === FULL) {
            this.#remainingKeys = result.remainingKeys;
            result.remainingKeys = null;
            this.#flush();
            waitFor = this.#hasMuchUnread() ? this.#untilRead() : this.#untilSent();
          }
          break;
        }
      }
      if (batch.closeSilently || batch.error !== null) {
        this.#protocolError(batch);
        break;
      }
      if (out.segments.length > CHUNKS_GATHERED_MAX) this.#flush();
      const progressed = end > from;
      from = end;
      if (batch.neededBytes > 0 || !progressed) {
        this.#neededBytes = batch.neededBytes;
        this.#isReceiving = true;
        if (batch.openBulkArgument >= 0 && this.#staged === null) from = this.#openBulk(batch, end);
        break;
      }
    }
    if (from === input.filled) this.readDeadlineMs = 0;
    input.consume(from);
    if (this.#stagedAt > 0) this.#stagedAt -= from;
    this.#host.batch.shrink();
    this.#flush();
    if (this.#host.chore.isWaiting) this.#host.chore.runBetween();
    return waitFor;
  }

  /** Keeps reading the socket during a long wait, because the end of its input is the only sign that a client has left. */
  #startWait(wait: Wait, writeReply: () => void): Promise<void> {
    this.#wait = wait;
    this.#writeReply = writeReply;
    // The command may have closed its own connection.
    if (this.#isClosed) wait.cancel();
    if (wait.kind.needsRuntime) void awaitInRuntime(wait.done);
    if (wait.kind.atInputEnd !== "unwatched" && !wait.isOver) {
      this.#readAhead().start(WAITING_PIECE_BYTES);
      this.#onReadAhead();
    }
    return wait.done;
  }

  #readAhead(): ReadAhead {
    return this.#ahead ??= new ReadAhead(
      this.#socket,
      () => this.#mayReadAhead(),
      () => this.#onReadAhead(),
    );
  }

  #onReadAhead(): void {
    const wait = this.#wait, ahead = this.#ahead;
    if (wait === null || ahead === null || wait.kind.atInputEnd === "unwatched") return;
    if (ahead.hasFailed) this.#close();
    else if (ahead.hasEnded) this.#host.engine.endInput(this);
    // A coalesced read waits again, unless one of the new requests is a write.
    else if (wait.kind.atInputEnd === "retry" && ahead.filled > 0) wait.cancel();
  }

  /** Sends the reply after a wait. Returns whether new requests must be parsed together with the waiting one. */
  #endWait(): boolean {
    const { kind } = this.#wait!, writeReply = this.#writeReply!;
    this.#wait = this.#writeReply = null;
    if (this.#isClosed) return false;
    this.#ahead?.stop();
    writeReply();
    this.#flush();
    if (kind.atInputEnd !== "retry" || !this.#ahead?.filled) return false;
    this.#neededBytes = this.#input.filled + 1;
    return true;
  }

  #protocolError(batch: RequestBatch): void {
    this.#host.counters[COUNTER.protocolErrors]++;
    if (!batch.closeSilently) {
      const reply = batch.errorStyle === STYLE_TEXT ? this.#host.text : this.#host.resp;
      reply.error(`ERR Protocol error: ${batch.error}`);
      this.#host.log(`protocol error: ${batch.error}`, this);
    }
    this.isClosing = true;
  }

  // ---- large values ---------------------------------------------------------------------------------

  /**
   * Begins to receive a large value straight into the store, if its command allows it. The bytes that have
   * arrived are moved there; the head of the request stays in the buffer. Gives what can be dropped.
   */
  #openBulk(batch: RequestBatch, requestStart: number): number {
    const block = this.#host.engine.stageOpenBulk(this, batch);
    if (block === null) {
      if (batch.neededBytes > this.#requestBytesMax()) this.#tooLarge(batch.neededBytes);
      return requestStart;
    }
    const input = this.#input, start = batch.openBulkStart;
    this.#staged = block;
    this.#receivedBytes = input.filled - start;
    fillPieces(block, 0, input.bytes.subarray(start, input.filled));
    input.filled = start;
    this.#openAt = start - requestStart;
    return requestStart;
  }

  /** Reads the rest of a large value; false if the client went away. */
  async #receive(block: StagedBlock): Promise<boolean> {
    const { turns, round } = this.#host;
    while (this.#receivedBytes < block.lengthBytes) {
      let count: number;
      try {
        count = await this.#readInto(block);
      } catch {
        return false;
      }
      if (count === 0 || this.#isClosed) return false;
      this.#countRead(count);
      this.#receivedBytes += count;
      this.#isReceiving = true;
      if (round === null || !turns.isDue) continue;
      await turns.wait();
      if (this.#isClosed) return false;
    }
    this.#stagedAt = this.#openAt;
    this.#neededBytes = this.#openAt + 2;
    return true;
  }

  #readInto(block: StagedBlock): Promise<number> {
    const from = this.#receivedBytes, socket = this.#socket;
    if (socket.readv === undefined || this.#ahead !== null) {
      return this.#read(block.piece(from, VECTOR_BYTES_MAX));
    }
    const pieces: Uint8Array[] = [];
    gatherPieces(block, from, Math.min(block.lengthBytes, from + VECTOR_BYTES_MAX), pieces);
    return socket.readv(pieces);
  }

  #dropStaged(): void {
    this.#staged?.discard();
    this.#staged = null;
    this.#stagedAt = -1;
  }

  /**
   * From which length on a value is received straight into the store. One that is stored in parts would be copied out of
   * its block again, so it is gathered here, unless it is queued or the worker's clients have much in their buffers.
   */
  #outOfLineBytesMin(): number {
    return this.transaction?.isOpen || this.#host.largeBuffers.bytes > READ_BUFFERS_LARGE_BYTES
      ? OUT_OF_LINE_BYTES_MIN
      : LONG_VALUE_BYTES_MAX + 1;
  }

  #requestBytesMax(): number {
    return this.#host.gatheredValueBytesMax() + REQUEST_OVERHEAD_BYTES_MAX;
  }

  // ---- writing --------------------------------------------------------------------------------------

  /** Before commands run: from where on large values are not copied any more, and the next commands wait. */
  #boundReplies(): void {
    const { out, unread } = this.#host, { bytes } = this.#output;
    out.fullBytes = Math.max(0, Math.min(unread.unreadBytesMax - bytes, REPLIES_GATHERED_BYTES));
    out.copiedBytesMax = Math.min(COPIED_REPLY_BYTES_MAX, unread.unreadBytesMax / 2) - bytes;
  }

  /** Whether the next commands are to wait until the client has read some of what there is for it. */
  #hasMuchUnread(): boolean {
    const { unread, counters } = this.#host, { bytes, valueBytes } = this.#output;
    if (valueBytes > unread.unreadValueBytesMax) return true;
    return bytes > unread.grantedBytes &&
      (bytes >= unread.unreadBytesMax || counters[COUNTER.outputBytesNow] > unread.allBytesMax);
  }

  get outputWait(): Promise<void> | null {
    return this.#host.budget.wait;
  }

  measureBacklog(): Backlog {
    if (this.#isClosed) return { bytes: 0, sentBytes: 0, isWriting: false };
    this.#countOutput();
    const { bytes, valueBytes, isWriting } = this.#output;
    // Values in the store have a limit of their own.
    const messageBytes = this.subscriptions !== null || this.isMonitor ? valueBytes : 0;
    return { bytes: bytes + messageBytes, sentBytes: this.#sentTotal, isWriting };
  }

  dropAsSlow(why: string): void {
    this.#host.counters[COUNTER.connectionsDroppedSlow]++;
    this.#drop(why);
  }

  /** Resolves once the client has read enough, or is gone; what it sends meanwhile is read, within bounds. */
  #untilRead(): Promise<void> {
    this.#flush();
    this.#countBuffers();
    const ahead = this.#readAhead();
    return new Promise((resolve) => {
      if (this.#isClosed || this.#output.isIdle) return resolve();
      this.#output.roomBytes = this.#host.unread.unreadBytesMax / 2;
      this.#onRead = resolve;
      ahead.start();
    });
  }

  /** Resolves when the socket has taken what it takes at once, so that those buffers are free again. */
  async #untilSent(): Promise<void> {
    const { turns, round } = this.#host, output = this.#output;
    if (output.isWriting && (round === null || turns.isDue)) await turns.wait();
    for (let i = 0; i < SETTLED_AFTER && output.isWriting; i++) await null;
  }

  #mayReadAhead(): boolean {
    const { counters, unread } = this.#host;
    this.#countBuffers();
    if (this.#wait !== null) {
      if (this.#ahead!.filled < WATCHED_INPUT_BYTES) return true;
      // Later writes stay in the socket, which slows their client down.
      if (this.#wait.kind.atInputEnd === "continue") return false;
    }
    return this.#ahead!.bytes + this.#output.bytes < unread.clientBytesMax &&
      counters[COUNTER.inputBytesNow] < unread.allBytesMax / 2;
  }

  onRoom(): void {
    const onRead = this.#onRead;
    this.#onRead = null;
    this.#ahead?.stop();
    onRead?.();
  }

  /** Goes on with a reply that is under way. */
  #replyOn(left: RemainingKeys): void {
    const { engine, text, resp, out } = this.#host;
    this.#boundReplies();
    engine.resume(this, left, left.isText ? text : resp);
    if (left.count === 0) {
      this.#remainingKeys = null;
      for (const bytes of this.#pushed.splice(0)) out.write(bytes, 0, bytes.length);
    }
    this.#flush();
  }

  #flush(): void {
    const { out } = this.#host;
    if (this.tracking !== null && this.#remainingKeys === null) {
      // In the same write as the replies, so that a client-side cache never serves what the client has overwritten.
      const invalidations = this.#host.engine.services.messages.tracking.takeOwn(this);
      if (invalidations !== null) out.write(invalidations, 0, invalidations.length);
    }
    if (out.isEmpty) return;
    const heldTo = this.#host.gate === null ? null : this.#host.gate.judge(this);
    if (Number.isNaN(heldTo)) {
      this.#loseReplies();
      return;
    }
    this.#host.counters[COUNTER.socketWrites]++;
    this.#output.take(out, heldTo);
  }

  /** The log failed under this batch: whether its writes will be there after a crash is unknown, so nothing is said. */
  #loseReplies(): void {
    this.#host.out.discard();
    this.#cut("the WAL failed");
  }

  onDrained(): void {
    // At once, not with the next read: what thousands of clients had waiting a moment ago is no reason to drop one.
    this.#host.counters[COUNTER.outputBytesNow] -= this.#countedOutput;
    this.#countedOutput = 0;
    if (this.isClosing) this.#end();
  }

  onWriteFailed(error: unknown): void {
    this.#cut((error as Error).message);
  }

  /** What waits is part of what all clients of this worker may have waiting. */
  #countBuffers(): void {
    if (this.#isClosed) return; // its buffers are off the count for good
    const { counters } = this.#host;
    // A long buffer grows by doubling, but only the part that is written to takes memory.
    const { capacity, filled } = this.#input, usedBytes = Math.max(filled, this.#neededBytes);
    const input = Math.min(capacity, Math.max(usedBytes, READ_BUFFER_BYTES_LARGE_MAX)) +
      (this.#ahead?.bytes ?? 0);
    counters[COUNTER.inputBytesNow] += input - this.#countedInput;
    this.#countedInput = input;
    this.#countOutput();
    // There is always room for one request of the largest size, also where maxmemory is small.
    const requestsMax = Math.max(this.#host.unread.allBytesMax, this.#requestBytesMax());
    if (counters[COUNTER.inputBytesNow] > requestsMax && input > requestsMax / 64) {
      this.#drop(`unfinished requests of all clients reached ${requestsMax} bytes`);
    }
  }

  #countOutput(): void {
    const { counters } = this.#host, output = this.#output;
    counters[COUNTER.outputBytesNow] += output.bytes - this.#countedOutput;
    this.#countedOutput = output.bytes;
    counters[COUNTER.bytesOut] += output.sentBytes;
    this.#sentTotal += output.sentBytes;
    output.sentBytes = 0;
  }

  // ---- the end --------------------------------------------------------------------------------------

  /** Called about once a second: ends the connection if it is idle or stalled for too long. */
  sweep(nowMs: number, idleTimeoutMs: number, writeTimeoutMs: number): void {
    const output = this.#output, { counters } = this.#host;
    this.#countBuffers();
    if (this.#isClosed || this.#dropOverSoft(nowMs)) return;
    // There may be room again for what it sends.
    this.#ahead?.resume();
    if (output.isWriting || this.#isReceiving) this.#busyAtMs = nowMs;
    this.#isReceiving = false;
    if (this.#isLargeAwaited && nowMs - this.#busyAtMs >= writeTimeoutMs) {
      counters[COUNTER.connectionsDroppedIdle]++;
      this.#drop(`the upload of a large value stalled for ${writeTimeoutMs / 1000} s`);
    } else if (output.isWriting) {
      if (output.stalledSinceMs === 0) output.stalledSinceMs = nowMs;
      else if (nowMs - output.stalledSinceMs >= writeTimeoutMs) {
        this.dropAsSlow(`no reply was read for ${writeTimeoutMs / 1000} s`);
      } else this.#dropOverShare();
    } else if (
      idleTimeoutMs > 0 && this.subscriptions === null && this.#wait === null &&
      nowMs - Math.max(this.lastCommandAtMs, this.#busyAtMs) >= idleTimeoutMs
    ) {
      counters[COUNTER.connectionsDroppedIdle]++;
      this.#close();
    }
  }

  /** Whether a part of a large value has come, which takes memory for as long as the rest is awaited. */
  get #isLargeAwaited(): boolean {
    return this.#isValueOpen || this.#neededBytes > REQUEST_OVERHEAD_BYTES_MAX;
  }

  /** Whether it had more unread than the soft limit for as long as that may be, and was dropped for it. */
  #dropOverSoft(nowMs: number): boolean {
    const { settings } = this.#host.engine.services, isNormal = this.subscriptions === null;
    const bytesMax = isNormal ? settings.clientOutputSoftBytes : settings.subscriberOutputSoftBytes;
    const secondsMax = isNormal ? settings.clientOutputSoftS : settings.subscriberOutputSoftS;
    const { unsentBytes: bytes, stalledSinceMs } = this.#output;
    // Where its commands wait and it reads nothing, only the wait keeps it below.
    const isOver = bytes >= bytesMax || (this.#onRead !== null && stalledSinceMs > 0);
    if (bytesMax === 0 || !isOver) {
      this.#overSoftSinceMs = 0;
      return false;
    }
    if (this.#overSoftSinceMs === 0) this.#overSoftSinceMs = nowMs;
    if (nowMs - this.#overSoftSinceMs <= secondsMax * 1000) return false;
    this.dropAsSlow(`replies of ${bytes} bytes were not read for more than ${secondsMax} s`);
    return true;
  }

  /** Many stalled clients that hold little each: past the limit for all, none keeps more than its equal share. */
  #dropOverShare(): void {
    const { counters } = this.#host, bytesMax = this.#host.unread.allBytesMax;
    if (counters[COUNTER.outputBytesNow] <= bytesMax) return;
    if (this.#output.bytes * counters[COUNTER.connectionsNow] <= bytesMax) return;
    this.dropAsSlow(
      `replies of all clients reached ${bytesMax} bytes, ${this.#output.bytes} from this client`,
    );
  }

  /** Answers what has come, then ends. */
  stop(): void {
    const atInputEnd = this.#wait?.kind.atInputEnd;
    if (atInputEnd === "retry") this.#host.engine.endInput(this);
    if (atInputEnd !== "close" && (this.#parked !== null || this.#ahead?.filled)) {
      this.#isLast = true;
      this.#ahead?.stop();
    } else this.#closeAfterReplies();
  }

  /** After `stop()`: gives up a command that still waits. A reply that has begun is completed. */
  abandonCommand(): void {
    if (this.#onRead === null && this.#remainingKeys === null) this.#closeAfterReplies();
  }

  #closeAfterReplies(): void {
    this.isClosing = true;
    if (this.#output.isIdle) this.#close();
  }

  kill(): void {
    this.#close();
  }

  push(bytes: Uint8Array, waitingBytesMax: number): void {
    const { gate, counters, budget, unread } = this.#host, output = this.#output;
    if (this.#isClosed) return;
    let waitingBytes = 0;
    if (this.#remainingKeys === null) {
      gate?.begin();
      counters[COUNTER.socketWrites]++;
      const heldTo = gate?.judge(this) ?? null;
      if (bytes.length < SHARED_MESSAGE_BYTES_MIN) output.takeShared(bytes, heldTo);
      else output.takeSource(budget.share(bytes), heldTo);
    } else {
      this.#pushed.push(bytes);
      for (const each of this.#pushed) waitingBytes += each.length;
    }
    waitingBytes += this.measureBacklog().bytes;
    const isOverShare = budget.isOverrun &&
      output.bytes * counters[COUNTER.connectionsNow] > unread.budgetBytes;
    if (!this.#isClosed && (waitingBytes > waitingBytesMax || isOverShare)) {
      this.dropAsSlow(`messages of ${waitingBytes} bytes were not read`);
    }
  }

  bufferedBytes(): { input: number; output: number } {
    return {
      input: this.#input.filled + (this.#ahead?.filled ?? 0),
      output: this.#output.unsentBytes,
    };
  }

  get traffic(): SessionTraffic {
    return {
      receivedBytes: this.#receivedTotal,
      sentBytes: this.#sentTotal + this.#output.sentBytes,
      reads: this.#reads,
      readBufferBytes: this.#input.capacity,
    };
  }

  #countRead(bytes: number): void {
    const { counters } = this.#host;
    counters[COUNTER.bytesIn] += bytes;
    counters[COUNTER.socketReads]++;
    this.#receivedTotal += bytes;
    this.#reads++;
  }

  #tooLarge(neededBytes: number): void {
    const { resp, counters } = this.#host;
    counters[COUNTER.connectionsDroppedLarge]++;
    resp.error(
      `ERR Protocol error: request of ${neededBytes} bytes is too large: ` +
        `at most ${this.#requestBytesMax()} (--max-value-bytes, --maxmemory)`,
    );
    // No buffer is made for it.
    this.#neededBytes = 0;
    this.isClosing = true;
  }

  #drop(why: string): void {
    this.#host.log(`client dropped: ${why}`, this);
    if (this.#hasUnsent) this.#host.counters[COUNTER.connectionsCut]++;
    this.#release(false);
  }

  /** Closes a connection whose replies will never be sent. */
  #cut(why: string): void {
    if (this.#isClosed) return;
    this.#host.log(`connection closed with unsent replies: ${why}`, this);
    this.#host.counters[COUNTER.connectionsCut]++;
    this.#release(false);
  }

  get #hasUnsent(): boolean {
    return !this.#isClosed && (!this.#output.isIdle || this.#remainingKeys !== null);
  }

  /** The client has sent its last, or is to be closed: its replies are still sent. */
  #finish(): void {
    this.isClosing = true;
    // Another client may get the buffer, so this is for when no read is in flight any more.
    this.#input.release();
    if (this.#output.isIdle) this.#end();
    if (this.#staged !== null) this.#dropStaged();
  }

  /** All replies were handed to the kernel, which may still have to send them. */
  #end(): void {
    this.#close(!this.#isReadOut);
  }

  #close(lingers = false): void {
    if (this.#hasUnsent) this.#cut("it was killed or reset");
    else this.#release(lingers);
  }

  #release(lingers: boolean): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.isClosing = true;
    if (lingers) this.#host.lingering.end(this.#socket);
    else this.#socket.close();
    this.#output.close();
    this.#remainingKeys = null;
    this.onRoom();
    const { counters } = this.#host;
    counters[COUNTER.inputBytesNow] -= this.#countedInput;
    counters[COUNTER.outputBytesNow] -= this.#countedOutput;
    counters[COUNTER.bytesOut] += this.#output.sentBytes;
    this.#countedInput = 0;
    this.#countedOutput = 0;
    this.#host.onClosed(this);
  }
}

/**
 * Whether the unparsed input is only the start of a short request, which is examined when its rest arrives. Anything else
 * may be the write that a read would wait for.
 */
function isLookedAtSoon(batch: RequestBatch, filled: number): boolean {
  return batch.neededBytes > 0 && filled + batch.neededBytes <= PARKED_INPUT_BYTES_MAX;
}
