// Request and response between threads: to all workers through their inboxes, and to the main
// thread by `postMessage()`.
import { deserialize, serialize } from "node:v8";
import { createInboxMemory, Inbox } from "./inbox.ts";
import { InboxReader } from "./inbox_reader.ts";
import { Outbox } from "./outbox.ts";
import { TOPIC } from "./topics.ts";

/** Requests that only the main thread can handle. */
const MAIN_QUESTIONS = ["rewrite-config", "shutdown", "snapshot", "cluster-request"] as const;
export type MainQuestion = typeof MAIN_QUESTIONS[number];

/**
 * All kinds of request. A `MainQuestion` goes to the main thread, "table-manager" to the first worker,
 * and any other to every worker.
 */
export type BusKind =
  | MainQuestion
  | "client-list"
  | "client-kill"
  | "client-unblock"
  | "client-pause"
  | "reset-statistics"
  | "slow-log"
  | "table-file"
  | "table-manager"
  | "table-memory-receipt"
  | "users-changed"
  | "denials"
  | "latency-events"
  | "tracking-begin"
  | "tracking-end"
  | "tracking-broken";

/** A worker's request to the main thread. */
export interface BusAsk {
  readonly type: "bus-ask";
  readonly askId: number;
  readonly kind: MainQuestion;
  readonly payload: unknown;
}

/** The main thread's answer or error. */
export interface BusAnswer {
  readonly type: "bus-answer";
  readonly askId: number;
  readonly answer?: unknown;
  readonly error?: string;
}

/** A request in another worker's inbox. */
interface Question {
  readonly askId: number;
  readonly kind: BusKind;
  readonly payload: unknown;
}

/** A thread's answer, or null if it could not answer. */
type Answer = { readonly value: unknown } | null;

export const BUS_TIMEOUT_MS = 2000;
/** A worker with this many pending requests sends no more to other threads. */
export const BUS_QUESTIONS_MAX = 64;

/** Handles a request. A returned promise is awaited, and an exception counts as no answer. */
export type BusAnswerer = (payload: unknown) => unknown;

interface PendingRequest {
  readonly kind: BusKind;
  /** Indexed by worker. The main thread's answer is at index 0. */
  readonly answers: Answer[];
  /** The number of outstanding answers. */
  left: number;
  readonly resolve: (answers: unknown[]) => void;
  readonly reject: (reason: Error) => void;
  readonly timeoutMs: number;
  /** Started only if an answer can be late, because a timer costs more than a local request. */
  timer: ReturnType<typeof setTimeout> | undefined;
}

export class Bus {
  /** Sends one-way messages to other workers. */
  readonly outbox: Outbox;
  readonly reader: InboxReader;
  readonly #post: (message: BusAsk) => void;
  readonly #workerIndex: number;
  readonly #answerers = new Map<BusKind, BusAnswerer>();
  readonly #waiting = new Map<number, PendingRequest>();
  #lastAskId = 0;

  /**
   * `post` sends to the main thread, whose answers must be passed to `receive()`. `memories` are
   * the inboxes of all workers, by default only this worker's. `yieldToEventLoop` resolves once the
   * worker's ready sockets have been served.
   */
  constructor(
    post: (message: BusAsk) => void,
    memories: readonly SharedArrayBuffer[] = [createInboxMemory()],
    workerIndex = 0,
    yieldToEventLoop: () => Promise<void> = () => Promise.resolve(),
  ) {
    const inboxes = memories.map((memory) => new Inbox(memory));
    this.#post = post;
    this.#workerIndex = workerIndex;
    this.outbox = new Outbox(inboxes, workerIndex);
    this.reader = new InboxReader(inboxes[workerIndex], yieldToEventLoop);
    this.reader.listen(TOPIC.question, (bytes, start, end, asker) => {
      void this.#answerTo(asker, deserialize(bytes.slice(start, end)));
    });
    this.reader.listen(TOPIC.answer, (bytes, start, end, worker) => {
      const [askId, answer] = deserialize(bytes.slice(start, end)) as [number, Answer];
      this.#recordAnswer(askId, worker, answer);
    });
  }

  /**
   * Resolves to the main thread's answer, or to the answers of all workers in index order,
   * including this one. Workers that do not answer within `timeoutMs` are omitted. Rejects if
   * `BUS_QUESTIONS_MAX` requests are pending, or if the main thread does not answer.
   *
   * This worker answers after the running batch, or during the call if `isImmediate`.
   */
  ask<Value = unknown>(
    kind: BusKind,
    payload: unknown,
    timeoutMs: number = BUS_TIMEOUT_MS,
    isImmediate = false,
  ): Promise<Value[]> {
    const isForMain = isMainQuestion(kind);
    const all = [...this.outbox.others, this.#workerIndex];
    const workers = kind === "table-manager" ? [0] : all;
    const left = isForMain ? 1 : workers.length;
    const isRemote = isForMain || workers.some((worker) => worker !== this.#workerIndex);
    if (isRemote && this.#waiting.size >= BUS_QUESTIONS_MAX) {
      return Promise.reject(
        new Error(`Cannot request ${kind}: ${BUS_QUESTIONS_MAX} requests are pending`),
      );
    }
    const askId = ++this.#lastAskId;
    return new Promise<unknown[]>((resolve, reject) => {
      this.#waiting.set(askId, {
        kind,
        answers: [],
        left,
        resolve,
        reject,
        timeoutMs,
        timer: undefined,
      });
      if (isRemote) this.#startTimer(askId);
      try {
        if (isForMain) this.#post({ type: "bus-ask", askId, kind, payload });
        else this.#askWorkers(workers, { askId, kind, payload }, timeoutMs, isImmediate);
      } catch (error) { // A payload that cannot be sent.
        this.#fail(askId, errorText(error));
      }
    }) as Promise<Value[]>;
  }

  /** Sets or replaces the handler for requests of `kind`. */
  answer(kind: BusKind, answerer: BusAnswerer): void {
    this.#answerers.set(kind, answerer);
  }

  /** Handles a message from the main thread. Returns false if it is not for the bus. */
  receive(message: { readonly type: string }): boolean {
    if (message.type !== "bus-answer") return false;
    const { askId, answer, error } = message as BusAnswer;
    if (error === undefined) this.#recordAnswer(askId, 0, { value: answer });
    else this.#fail(askId, error);
    return true;
  }

  /** Rejects all pending requests and stops reading the inbox. */
  close(): void {
    for (const [askId, { kind }] of [...this.#waiting]) {
      this.#fail(askId, `Cannot request ${kind}: the worker is stopping`);
    }
    this.reader.close();
  }

  /** Sends to each worker separately, so that a busy one does not delay the others. */
  #askWorkers(
    workers: readonly number[],
    question: Question,
    timeoutMs: number,
    isImmediate: boolean,
  ): void {
    const { askId } = question;
    let bytes: Uint8Array | undefined;
    for (const worker of workers) {
      if (worker === this.#workerIndex) continue;
      bytes ??= serialize(question);
      this.outbox.send([worker], TOPIC.question, bytes, timeoutMs).then(
        (isSent) => isSent || this.#recordAnswer(askId, worker, null),
      );
    }
    if (!workers.includes(this.#workerIndex)) return;
    void this.#answerOf(question, true, isImmediate).then((answer) =>
      this.#recordAnswer(askId, this.#workerIndex, answer)
    );
  }

  #startTimer(askId: number): void {
    const waiting = this.#waiting.get(askId);
    if (waiting === undefined) return;
    const { kind, timeoutMs } = waiting;
    waiting.timer ??= setTimeout(() => {
      if (!isMainQuestion(kind)) this.#finish(askId);
      else this.#fail(askId, `Cannot request ${kind}: no answer within ${timeoutMs} ms`);
    }, timeoutMs);
  }

  async #answerTo(asker: number, question: Question): Promise<void> {
    const answer = await this.#answerOf(question, false), { askId } = question;
    try {
      const bytes = serialize([askId, answer]);
      await this.outbox.send([asker], TOPIC.answer, bytes, BUS_TIMEOUT_MS);
    } catch { // It cannot be serialized.
      await this.outbox.send([asker], TOPIC.answer, serialize([askId, null]), BUS_TIMEOUT_MS);
    }
  }

  async #answerOf(
    { askId, kind, payload }: Question,
    isOwn: boolean,
    isImmediate = false,
  ): Promise<Answer> {
    if (!isImmediate) await Promise.resolve();
    try {
      const answerer = this.#answerers.get(kind);
      if (answerer === undefined) return null;
      const value = answerer(payload);
      if (!(value instanceof Promise)) return { value };
      if (isOwn) this.#startTimer(askId);
      return { value: await value };
    } catch {
      return null;
    }
  }

  /** Records an answer. Late answers are ignored. */
  #recordAnswer(askId: number, worker: number, answer: Answer): void {
    const waiting = this.#waiting.get(askId);
    if (waiting === undefined) return;
    waiting.answers[worker] = answer;
    if (--waiting.left === 0) this.#finish(askId);
  }

  #finish(askId: number): void {
    const { answers, resolve } = this.#remove(askId)!;
    resolve(answers.filter((answer) => answer !== null).map(({ value }) => value));
  }

  #fail(askId: number, text: string): void {
    this.#remove(askId)?.reject(new Error(text));
  }

  #remove(askId: number): PendingRequest | undefined {
    const waiting = this.#waiting.get(askId);
    clearTimeout(waiting?.timer);
    this.#waiting.delete(askId);
    return waiting;
  }
}

function isMainQuestion(kind: BusKind): kind is MainQuestion {
  return (MAIN_QUESTIONS as readonly BusKind[]).includes(kind);
}

function errorText(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
