// A client connection, which reads requests, passes them to the engine, and sends the replies.
//
// `serve()` reads into the connection's buffer, and `#process()` parses and runs all complete
// requests as batches. The batch and the reply buffer belong to the worker, so the connection must
// be done with both before it awaits anything. Replies move to the connection's `OutputQueue`,
// which sends them once the WAL allows it. A command that must wait parks the connection, and
// parsing resumes afterwards. Large values are received directly into the store. Callers hold no
// shard lock, and call `sweep()` about once a second.
//
// If a client has many unread replies, its next commands are delayed, which bounds its memory.
// Reading never waits for writing, or a client that sends everything before it reads would
// deadlock. Engine errors are not caught here, because a broken invariant must end the process.
import { KEYS, QUERY, RESOURCE, type Wait, WORK } from "../../commands/context/wait.ts";
import { DONE, FULL, WAIT } from "../../engine/run_result.ts";
import {
  LARGE_PIECE_BYTES,
  READ_BUFFER_BYTES_LARGE_MAX,
  REQUEST_OVERHEAD_BYTES_MAX,
  SHARED_MESSAGE_BYTES_MIN,
} from "../../limits.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import type { RemainingKeys } from "../../engine/remaining_keys.ts";
import { isLongReply } from "../../engine/blocking/equal_replies.ts";
import { BATCH_COMMANDS_MAX, type RequestBatch, STYLE_TEXT } from "../../protocol/request_batch.ts";
import { parseInputEnd, parseRequests } from "../../protocol/request_parser.ts";
import { awaitInRuntime } from "../../runtime/runtime_work.ts";
import type { InputHandler, Socket } from "../../runtime/socket.ts";
import { ClientSession, type SessionStart } from "../../engine/client_session.ts";
import type { ConnectionHost } from "./connection_host.ts";
import type { Backlog, BudgetClient } from "./output_budget.ts";
import { OutputLimiter } from "./output_limiter.ts";
import { type OutputListener, OutputQueue } from "./output_queue.ts";
import { ReadAhead } from "./read_ahead.ts";
import { ReadBuffer } from "./read_buffer.ts";
import { Upload, uploadBytesMin } from "./upload.ts";
import { READ_MAY_WAIT, type SessionTraffic } from "../../session.ts";
import { SHORT_REQUEST_BYTES_MAX, UNBUDGETED_BYTES_MAX } from "../input_budget.ts";

/**
 * The size of the first read-ahead buffer of a blocked client, which rarely sends anything.
 * Thousands may be blocked.
 */
const WAITING_PIECE_BYTES = 256;
/**
 * A waiting client's socket is read until this much is buffered, even under memory pressure, to
 * notice a disconnect.
 */
const WATCHED_INPUT_BYTES = 65_536;

/**
 * The most reply chunks that are collected before a flush. Without a limit, the requests of one
 * read could produce hundreds of MiB of replies.
 */
const CHUNKS_GATHERED_MAX = 16;
/** The number of microtasks within which a write completes if the socket accepts it immediately. */
const SETTLED_AFTER = 16;
/** The largest incomplete request that may stay in the buffer while a coalesced read waits. */
const PARKED_INPUT_BYTES_MAX = 65_536;

export class Connection extends ClientSession
  implements BudgetClient, InputHandler, OutputListener {
  readonly id: number;
  readonly readMode = READ_MAY_WAIT;

  readonly #host: ConnectionHost;
  readonly #socket: Socket;
  readonly #input: ReadBuffer;
  readonly #output: OutputQueue;
  readonly #limiter: OutputLimiter;
  /** Input that arrived while commands were waiting, or null. */
  #ahead: ReadAhead | null = null;
  /** The rest of a partly sent reply, produced once the client has read some of it. */
  #remainingKeys: RemainingKeys | null = null;
  /** Ends the wait for the client to read. Null if there is no such wait. */
  #onRead: (() => void) | null = null;
  /**
   * Whether the server is stopping, so that the connection ends once the requests that have arrived
   * are answered.
   */
  #isStopping = false;
  /** Push messages that arrived in the middle of a reply. */
  #pushed: Uint8Array[] = [];
  /** The wait of the running command, and the function that writes its reply. */
  #wait: Wait | null = null;
  #writeReply: (() => void) | null = null;
  #neededBytes = 0;
  /** The limit on the length of the next batch. */
  #commandsMax: number = BATCH_COMMANDS_MAX;
  /** The last read filled the buffer. */
  #wasFull = false;
  /** `handle()` has run the last read's requests. */
  #isHandled = false;
  /** The promise that a request, or the rest of its reply, waits for. */
  #parked: Promise<void> | null = null;
  #upload: Upload | null = null;
  #isClosed = false;
  /** The client has shut down its sending side. */
  #hasReadToEnd = false;
  #receivedTotal = 0;
  #reads = 0;
  #countedInput = 0;
  /** The size of the open transaction when the input budget was last asked, or -1 without a share. */
  #budgetedQueueBytes = -1;
  /** Whether part of a request has arrived since the last sweep. */
  #isReceiving = false;
  /**
   * When a sweep last found the connection receiving or writing. Starting from an integer would
   * make V8 change the object's layout then, and discard all code that it has optimized for it.
   */
  #busyAtMs = -Infinity;

  constructor(host: ConnectionHost, socket: Socket, start: SessionStart) {
    super(start.isAuthenticated, start.address, start.localAddress, start.createdAtMs);
    const { pool, gate, round, turns } = host;
    const { bus, messages } = host.engine.services;
    const outgoing = bus.outbox.others.length > 0 ? messages.outgoing : null;
    this.#host = host;
    this.#socket = socket;
    this.#input = new ReadBuffer(host.readBuffers);
    this.#output = new OutputQueue(socket, this, {
      pool,
      gate,
      round,
      turns: round && turns,
      outgoing,
    });
    this.#limiter = new OutputLimiter(host, this.#output, this);
    this.id = start.id;
  }

  // ---- reading ----------------------------------------------------------------------------------

  /** Serves the client until either side closes. Rejects only if an invariant is broken. */
  async serve(): Promise<void> {
    const input = this.#input, { turns, round } = this.#host;
    while (!this.#isClosed && !this.isClosing) {
      if (this.#isStopping && !this.#ahead?.filled) break;
      if (this.#wasFull && round !== null && turns.isDue) {
        // The next read would complete immediately, so yield to other clients first.
        this.#wasFull = false;
        await turns.wait();
        continue;
      }
      if (round?.isDeferred) {
        // Wait for the deferred sends, or a publisher would keep outrunning its thousands of
        // subscribers.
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
        this.#hasReadToEnd = true;
        this.#rejectUnfinishedLine();
        break;
      }
      if (!this.#isHandled && !this.#receiveRequests(count)) continue;
      if (!this.#isHandled) this.#parked = this.#processNewInput();
      this.#isHandled = false;
      for (; this.#parked !== null; this.#parked = this.#process()) {
        await this.#parked;
        const needsInput = this.#wait !== null && this.#endWait();
        if (needsInput || this.#isClosed || this.isClosing) break;
      }
      this.#parked = null;
      if (this.#isReceivingValue && !(await this.#receive(this.#upload!))) break;
      this.#prepareRead();
    }
    this.#finish();
  }

  announce(count: number): void {
    if (this.#input.filled === 0) this.#host.prefetch.add(this.#input, count, this.database);
  }

  /**
   * Runs one iteration of `serve()` directly from the event loop. Returns the buffer for the next
   * read, or null if `serve()` must continue because there is something to wait for or the
   * connection ends.
   */
  handle(count: number): Uint8Array | null {
    this.#host.prefetch.load();
    const isComplete = this.#receiveRequests(count);
    if (isComplete) this.#parked = this.#processNewInput();
    this.#isHandled = this.#parked !== null || this.#isReceivingValue || this.#ahead !== null ||
      this.isClosing || this.#isStopping;
    if (this.#isHandled) return null;
    if (isComplete) this.#prepareRead();
    // `#prepareRead()` may have disconnected the client.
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
  get #isReceivingValue(): boolean {
    return this.#upload !== null && this.#upload.stagedAt < 0;
  }

  #read(into: Uint8Array, handler?: InputHandler): Promise<number> {
    if (this.#ahead?.isIdle === false) return this.#ahead.read(into);
    this.#ahead = null;
    return this.#socket.read(into, handler);
  }

  /** Runs requests that have just been read, after the messages that were posted before them. */
  #processNewInput(): Promise<void> | null {
    return this.#host.engine.services.messages.deliverPosted(this) ?? this.#process();
  }

  /** Runs all complete requests in the buffer. Returns a promise if one of them must wait. */
  #process(): Promise<void> | null {
    const { batch, engine, resp, text, out, limits } = this.#host, input = this.#input;
    limits.bulkBytesMax = this.#host.valueBytesMax();
    limits.outOfLineBytesMin = uploadBytesMin(this, this.#host.readBuffers);
    limits.inlineReply = engine.services.settings.inlineReply as 0 | 1 | 2;
    this.#host.gate?.begin();
    while (this.#remainingKeys !== null) {
      if (this.#limiter.isFull()) return this.#untilRead();
      const reading = this.#continueReply(this.#remainingKeys);
      if (reading !== null) return reading.done;
    }
    let from = 0;
    this.#neededBytes = 0;
    let waitFor: Promise<void> | null = null, isBulkOpen = false;
    while (from < input.filled && !this.isClosing) {
      if (this.#limiter.isFull()) {
        waitFor = this.#untilRead();
        break;
      }
      waitFor = this.#host.budget.commandWait;
      if (waitFor !== null) break;
      batch.reset(input.bytes, input.view);
      batch.stagedAt = this.#upload?.stagedAt ?? -1;
      batch.stagedValue = this.#upload?.block ?? null;
      limits.authenticated = this.isAuthenticated;
      const end = parseRequests(batch, from, input.filled, limits, this.#commandsMax);
      this.#commandsMax = Math.min(this.#commandsMax * 4, BATCH_COMMANDS_MAX);
      const isStagedUsed = batch.stagedArg >= 0;
      if (batch.commandCount > 0) {
        this.#limiter.boundReplies();
        if (end < input.filled && !isShortPartialRequest(batch, input.filled)) {
          this.readDeadlineMs = -1;
        }
        const result = engine.run(this, batch, 0, resp, text), { next, outcome } = result;
        // Keep the staged value until its own command has run.
        if (isStagedUsed && batch.commandArg[next] > batch.stagedArg) this.#dropUpload();
        if (outcome !== DONE) {
          // If `next` is 0, no command has run, and the same input is parsed again later.
          if (next > 0) from = batch.commandEnd[next - 1];
          batch.restoreLines(from);
          if (outcome === WAIT && next < batch.commandCount) {
            this.#shortenBatches(result.wait, next);
          }
          if (outcome === WAIT) waitFor = this.#startWait(result.wait, result.writeReply);
          else if (outcome === FULL) {
            this.#remainingKeys = result.remainingKeys;
            result.remainingKeys = null;
            this.#flush();
            waitFor = this.#limiter.isFull() ? this.#untilRead() : this.#untilSent();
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
        isBulkOpen = batch.openBulkArgument >= 0 && this.#upload === null;
        break;
      }
    }
    if (this.#budgetedQueueBytes >= 0 && from > 0) this.#releaseFinishedInput();
    if (this.#neededBytes > UNBUDGETED_BYTES_MAX || this.transaction !== null) {
      waitFor ??= this.#holdInput();
    }
    if (isBulkOpen) waitFor ??= engine.prepareUpload(batch.openBulkBytes);
    if (isBulkOpen && waitFor === null) this.#openBulk(batch, from);
    if (from === input.filled) {
      this.readDeadlineMs = 0;
      this.#commandsMax = BATCH_COMMANDS_MAX;
    }
    input.consume(from);
    if (this.#upload !== null && this.#upload.stagedAt > 0) this.#upload.stagedAt -= from;
    this.#host.batch.shrink();
    this.#flush();
    if (this.#host.chore.isWaiting) this.#host.chore.runBetween();
    return waitFor;
  }

  /**
   * Keeps batches short while a pipeline keeps waiting, because the commands after a wait are parsed
   * again. Coalesced reads and disk reads look ahead in their batch, so they need all of it.
   */
  #shortenBatches({ kind, isRetry }: Wait, commandsRun: number): void {
    const { affectsReads } = this.#host.engine.services.settings.cacheRules;
    if (kind !== WORK && kind !== QUERY || isRetry || affectsReads) return;
    this.#commandsMax = commandsRun + 1;
  }

  /**
   * Starts a command's wait. The socket is still read during a long wait, because the end of its
   * input is the only sign that a client has left.
   */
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
    // If new input has arrived, restart a coalesced read. It then stops waiting if one of the new
    // requests is a write, which may be the write that it waits for.
    else if (wait.kind.atInputEnd === "retry" && ahead.filled > 0) wait.cancel();
  }

  /**
   * Sends the reply after a wait. Returns whether new requests must be parsed together with the
   * waiting one.
   */
  #endWait(): boolean {
    const { kind } = this.#wait!, writeReply = this.#writeReply!;
    this.#wait = this.#writeReply = null;
    if (this.#isClosed) return false;
    this.#ahead?.stop();
    writeReply();
    if (kind === KEYS && isLongReply(this.#host.out)) this.#limiter.shareReply();
    this.#flush(true);
    if (kind.atInputEnd !== "retry" || !this.#ahead?.filled) return false;
    this.#neededBytes = this.#input.filled + 1;
    return true;
  }

  #rejectUnfinishedLine(): void {
    const { batch, engine, gate } = this.#host, input = this.#input;
    if (input.filled === 0 || this.#isClosed) return;
    batch.reset(input.bytes, input.view);
    parseInputEnd(batch, input.filled, engine.services.settings.inlineReply);
    if (batch.error === null) return;
    gate?.begin();
    this.#protocolError(batch);
    this.#flush();
  }

  #protocolError(batch: RequestBatch): void {
    this.#host.counters[COUNTER.protocolErrors]++;
    if (!batch.closeSilently) {
      const reply = batch.errorStyle === STYLE_TEXT ? this.#host.text : this.#host.resp;
      reply.error(`ERR Protocol error: ${batch.error}`);
      this.#host.engine.countErrors(reply);
      this.#host.log(`protocol error: ${batch.error}`, this);
    }
    this.isClosing = true;
  }

  // ---- large values -----------------------------------------------------------------------------

  /** The memory of the open transaction, including values that it has received into the store. */
  get #queueBytes(): number {
    const { transaction } = this;
    return transaction === null ? 0 : Math.max(transaction.queuedBytes, transaction.storedBytes);
  }

  /** Asks the budget for the incomplete request and transaction. Returns the wait for it, or null. */
  #holdInput(): Promise<void> | null {
    const bytes = this.#neededBytes + this.#queueBytes;
    if (bytes <= UNBUDGETED_BYTES_MAX || !this.isAuthenticated || this.isClosing) return null;
    this.#budgetedQueueBytes = this.#queueBytes;
    const isShort = bytes <= SHORT_REQUEST_BYTES_MAX && !this.transaction?.isOpen;
    return this.#host.inputs.hold(this, bytes, isShort);
  }

  /** After commands have run, returns the client's share unless they only extended its transaction. */
  #releaseFinishedInput(): void {
    if (this.#queueBytes > this.#budgetedQueueBytes) return;
    this.#budgetedQueueBytes = -1;
    this.#host.inputs.release(this);
  }

  get isThrottled(): boolean {
    return this.#wait?.kind === RESOURCE;
  }

  /** Starts receiving a large value directly into the store, if its command allows that. */
  #openBulk(batch: RequestBatch, requestAt: number): void {
    const block = this.#host.engine.stageOpenBulk(this, batch), valueAt = batch.openBulkStart;
    if (block !== null) {
      this.#upload = new Upload(block, this.#input, requestAt, valueAt);
      // A larger read buffer would only hold more of the next such value, which must then be copied.
      this.#wasFull = false;
    } else if (batch.neededBytes > this.#requestBytesMax()) this.#tooLarge(batch.neededBytes);
  }

  /**
   * Reads the rest of a large value. Returns false if the client has disconnected. SO_RCVLOWAT would
   * save wake-ups, but delays the acknowledgments that a client with a small send buffer waits for.
   */
  async #receive(upload: Upload): Promise<boolean> {
    const { turns, round } = this.#host, socket = this.#socket;
    // A read over TLS returns 16 KiB. Yielding after each would starve the upload on a busy worker.
    let yieldsAtBytes = upload.receivedBytes + LARGE_PIECE_BYTES;
    while (upload.receivedBytes < upload.block.lengthBytes) {
      let count: number;
      try {
        count = socket.readv === undefined || this.#ahead !== null
          ? await this.#read(upload.nextPiece())
          : await socket.readv(upload.nextPieces());
      } catch {
        return false;
      }
      if (count === 0 || this.#isClosed) return false;
      this.#countRead(count);
      upload.receivedBytes += count;
      this.#isReceiving = true;
      if (round === null || upload.receivedBytes < yieldsAtBytes || !turns.isDue) continue;
      yieldsAtBytes = upload.receivedBytes + LARGE_PIECE_BYTES;
      await turns.wait();
      if (this.#isClosed) return false;
    }
    this.#neededBytes = upload.complete();
    return true;
  }

  #dropUpload(): void {
    this.#upload?.block.discard();
    this.#upload = null;
  }

  #requestBytesMax(): number {
    return this.#host.memoryPlan().gatheredValueBytesMax + REQUEST_OVERHEAD_BYTES_MAX;
  }

  // ---- writing ----------------------------------------------------------------------------------

  get outputWait(): Promise<void> | null {
    return this.#host.budget.longReadWait;
  }

  measureBacklog(): Backlog {
    if (this.#isClosed) return { bytes: 0, sentBytes: 0, isWriting: false };
    return this.#limiter.measureBacklog(this.subscriptions !== null || this.isMonitor);
  }

  dropAsSlow(why: string): void {
    this.#host.counters[COUNTER.connectionsDroppedSlow]++;
    this.#drop(why);
  }

  /**
   * Resolves once the client has read enough replies or has disconnected. Meanwhile, a limited
   * amount of its input is read ahead.
   */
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

  /** Resolves after the writes that the socket accepts immediately, which frees their buffers. */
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
      // Stop reading, so that further requests stay in the socket and slow the client down.
      if (this.#wait.kind.atInputEnd === "continue") return false;
      if (this.#wait.kind.atInputEnd === "close") return this.#mayReadDuringPop();
    }
    return this.#ahead!.bytes + this.#output.bytes < unread.clientBytesMax &&
      counters[COUNTER.inputBytesNow] < unread.allBytesMax / 2;
  }

  /**
   * Whether reading may continue during a blocking pop. Such a client must be read to the end of
   * its input, or it would take an element after it has left. Disconnects it if there is no memory
   * for that.
   */
  #mayReadDuringPop(): boolean {
    if (this.#isClosed) return false;
    const { counters } = this.#host;
    const bytesMax = this.#host.memoryPlan().requestsBytesMax;
    if (counters[COUNTER.inputBytesNow] <= bytesMax) return true;
    counters[COUNTER.connectionsDroppedLarge]++;
    this.#drop(`requests behind blocking commands reached ${bytesMax} bytes`);
    return false;
  }

  onRoom(): void {
    const onRead = this.#onRead;
    this.#onRead = null;
    this.#ahead?.stop();
    onRead?.();
  }

  /** Continues a partly sent reply. Returns its wait if values must be read from disk first. */
  #continueReply(left: RemainingKeys): Wait | null {
    const { engine, text, resp, out } = this.#host;
    this.#limiter.boundReplies();
    const wait = engine.resume(this, left, left.isText ? text : resp);
    if (left.count === 0) {
      this.#remainingKeys = null;
      for (const bytes of this.#pushed.splice(0)) out.write(bytes, 0, bytes.length);
    }
    this.#flush();
    return wait;
  }

  #flush(hasWaited = false): void {
    const { out } = this.#host;
    if (this.tracking !== null && this.#remainingKeys === null) {
      // Send invalidations in the same write as the replies, so that a client-side cache never
      // serves a value that the client has overwritten.
      const invalidations = this.#host.engine.services.messages.tracking.takeOwn(this);
      if (invalidations !== null) out.write(invalidations, 0, invalidations.length);
    }
    if (out.isEmpty) return;
    const heldTo = this.#host.gate === null ? null : this.#host.gate.judge(this, hasWaited);
    if (Number.isNaN(heldTo)) {
      this.#loseReplies();
      return;
    }
    this.#host.counters[COUNTER.socketWrites]++;
    this.#output.take(out, heldTo);
  }

  /**
   * Closes without replying after a WAL failure, since the batch's writes may or may not be
   * durable.
   */
  #loseReplies(): void {
    this.#host.out.discard();
    this.#closeUnsent("the WAL failed");
  }

  onDrained(): void {
    // Update the total now, because a stale total could get another client dropped.
    this.#limiter.uncount();
    if (this.isClosing) this.#end();
  }

  onWriteFailed(error: unknown): void {
    this.#closeUnsent((error as Error).message);
  }

  /** Updates the worker's totals of buffered bytes, and enforces the limit on input. */
  #countBuffers(): void {
    if (this.#isClosed) return; // its buffers are no longer counted
    const { counters } = this.#host;
    // Count only the used part of a large buffer. It grows by doubling, and the rest is not
    // resident.
    const { capacity, filled } = this.#input, usedBytes = Math.max(filled, this.#neededBytes);
    const input = Math.min(capacity, Math.max(usedBytes, READ_BUFFER_BYTES_LARGE_MAX)) +
      (this.#ahead?.bytes ?? 0);
    counters[COUNTER.inputBytesNow] += input - this.#countedInput;
    this.#countedInput = input;
    this.#limiter.count();
    const requestsMax = this.#host.memoryPlan().requestsBytesMax;
    if (counters[COUNTER.inputBytesNow] > requestsMax && input > requestsMax / 64) {
      this.#drop(`unfinished requests of all clients reached ${requestsMax} bytes`);
    }
  }

  // ---- the end ----------------------------------------------------------------------------------

  /**
   * Closes the connection if it has been idle or stalled for too long. Called about once a second.
   */
  sweep(nowMs: number, idleTimeoutMs: number, writeTimeoutMs: number): void {
    const output = this.#output, { counters } = this.#host;
    this.#countBuffers();
    if (this.#isClosed) return;
    const isNormal = this.subscriptions === null;
    const overSoft = this.#limiter.checkSoftLimit(nowMs, isNormal, this.#onRead !== null);
    if (overSoft !== null) return this.dropAsSlow(overSoft);
    // Resume reading ahead, in case it has stopped at a memory limit that is no longer reached.
    this.#ahead?.resume();
    if (output.isWriting || this.#isReceiving || this.#host.inputs.isWaiting(this)) {
      this.#busyAtMs = nowMs;
    }
    this.#isReceiving = false;
    if (this.#isLargeValuePending && nowMs - this.#busyAtMs >= writeTimeoutMs) {
      counters[COUNTER.connectionsDroppedIdle]++;
      this.#drop(`the upload of a large value stalled for ${writeTimeoutMs / 1000} s`);
    } else if (output.isWriting) {
      const why = this.#limiter.checkStall(nowMs, writeTimeoutMs);
      if (why !== null) this.dropAsSlow(why);
    } else if (
      idleTimeoutMs > 0 && !this.isListening && this.#wait === null &&
      nowMs - Math.max(this.lastCommandAtMs, this.#busyAtMs) >= idleTimeoutMs
    ) {
      counters[COUNTER.connectionsDroppedIdle]++;
      this.#close();
    }
  }

  /** Whether a large value is partly received, and so holds memory until the rest arrives. */
  get #isLargeValuePending(): boolean {
    return this.#isReceivingValue || this.#neededBytes > REQUEST_OVERHEAD_BYTES_MAX;
  }

  /** Answers the requests received so far, then closes. */
  stop(): void {
    const atInputEnd = this.#wait?.kind.atInputEnd;
    if (atInputEnd === "retry") this.#host.engine.endInput(this);
    if (atInputEnd !== "close" && (this.#parked !== null || this.#ahead?.filled)) {
      this.#isStopping = true;
      this.#ahead?.stop();
    } else this.#closeAfterReplies();
  }

  /** Abandons a command that still waits after `stop()`. A reply that has begun is completed. */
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
    const { gate, counters, budget } = this.#host, output = this.#output;
    if (this.#isClosed) return;
    let waitingBytes = 0;
    if (this.#remainingKeys === null) {
      counters[COUNTER.socketWrites]++;
      const heldTo = gate?.judgeMessage(this) ?? null;
      if (bytes.length < SHARED_MESSAGE_BYTES_MIN) output.takeShared(bytes, heldTo);
      else output.takeSource(budget.share(bytes), heldTo);
    } else {
      this.#pushed.push(bytes);
      for (const each of this.#pushed) waitingBytes += each.length;
    }
    waitingBytes += this.measureBacklog().bytes;
    const why = this.#limiter.checkMessages(waitingBytes, waitingBytesMax);
    if (why !== null && !this.#isClosed) this.dropAsSlow(why);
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
      sentBytes: this.#limiter.sentBytes,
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
    // Do not grow the read buffer for the rejected request.
    this.#neededBytes = 0;
    this.isClosing = true;
  }

  #drop(why: string): void {
    this.#host.log(`client dropped: ${why}`, this);
    if (this.#hasUnsent) this.#host.counters[COUNTER.connectionsCut]++;
    this.#release(false);
  }

  /** Closes a connection whose replies will never be sent. */
  #closeUnsent(why: string): void {
    if (this.#isClosed) return;
    this.#host.log(`connection closed with unsent replies: ${why}`, this);
    this.#host.counters[COUNTER.connectionsCut]++;
    this.#release(false);
  }

  get #hasUnsent(): boolean {
    return !this.#isClosed && (!this.#output.isIdle || this.#remainingKeys !== null);
  }

  /** Stops reading, and closes once the remaining replies are sent. */
  #finish(): void {
    this.isClosing = true;
    // Callers must have no read in flight, because the released buffer may go to another client.
    this.#input.release();
    if (this.#output.isIdle) this.#end();
    this.#dropUpload();
  }

  /**
   * Closes the connection after all replies were handed to the kernel, which may still have to send
   * them.
   */
  #end(): void {
    this.#close(!this.#hasReadToEnd);
  }

  #close(lingers = false): void {
    if (this.#hasUnsent) this.#closeUnsent("it was killed or reset");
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
    if (this.#budgetedQueueBytes >= 0) this.#host.inputs.release(this);
    const { counters } = this.#host;
    counters[COUNTER.inputBytesNow] -= this.#countedInput;
    this.#limiter.uncount();
    counters[COUNTER.bytesOut] += this.#output.sentBytes;
    this.#countedInput = 0;
    this.#host.onClosed(this);
  }
}

/**
 * Returns whether the unparsed input is only the start of one short request. A coalesced read may
 * wait only in that case, because other unparsed input could contain the write that it would wait
 * for.
 */
function isShortPartialRequest(batch: RequestBatch, filled: number): boolean {
  return batch.neededBytes > 0 && filled + batch.neededBytes <= PARKED_INPUT_BYTES_MAX;
}
