// A worker's questions and answers: all workers are asked through their inboxes, main by message; it must not know what
// the questions mean.
import { deserialize, serialize } from "node:v8";
import { createInboxMemory, Inbox } from "./inbox.ts";
import { InboxReader } from "./inbox_reader.ts";
import { Outbox } from "./outbox.ts";
import { TOPIC } from "./topics.ts";

/** What main alone can do. */
const MAIN_QUESTIONS = ["rewrite-config", "shutdown", "snapshot", "cluster-request"] as const;
export type MainQuestion = typeof MAIN_QUESTIONS[number];

/** What can be asked; all but main's questions are answered by every worker. */
export type BusKind =
  | MainQuestion
  | "client-list"
  | "client-kill"
  | "client-unblock"
  | "client-pause"
  | "reset-statistics"
  | "slow-log"
  | "users-changed"
  | "denials"
  | "latency-events"
  | "tracking-begin"
  | "tracking-end"
  | "tracking-broken";

/** A worker's question to main. */
export interface BusAsk {
  readonly type: "bus-ask";
  readonly askId: number;
  readonly kind: MainQuestion;
  readonly payload: unknown;
}

/** Main's answer, or why it has none. */
export interface BusAnswer {
  readonly type: "bus-answer";
  readonly askId: number;
  readonly answer?: unknown;
  readonly error?: string;
}

/** A question to another worker, as its inbox has it; the sender is who asks. */
interface Question {
  readonly askId: number;
  readonly kind: BusKind;
  readonly payload: unknown;
}

/** What a worker or main answers; null: it cannot. */
type Answer = { readonly value: unknown } | null;

const BUS_TIMEOUT_MS = 2000;
/** Questions of one worker that may wait for answers at the same time. */
export const BUS_QUESTIONS_MAX = 64;

/** Takes the payload as it was asked; a promise is waited for, a throw counts as no answer. */
export type BusAnswerer = (payload: unknown) => unknown;

interface Waiting {
  readonly kind: BusKind;
  /** By worker, as they come; main's is the only one. */
  readonly answers: Answer[];
  /** How many have not answered yet. */
  left: number;
  readonly resolve: (answers: unknown[]) => void;
  readonly reject: (reason: Error) => void;
  readonly timer: ReturnType<typeof setTimeout>;
}

export class Bus {
  /** For messages that want no answer. */
  readonly outbox: Outbox;
  readonly reader: InboxReader;
  readonly #post: (message: BusAsk) => void;
  readonly #workerIndex: number;
  readonly #answerers = new Map<BusKind, BusAnswerer>();
  readonly #waiting = new Map<number, Waiting>();
  #lastAskId = 0;

  /**
   * `post` sends a message to main; what comes back is handed to `receive`. `memories` are the inboxes of all workers;
   * by default this worker is the only one. `yieldToEventLoop`: see InboxReader.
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
      this.#take(askId, worker, answer);
    });
  }

  /**
   * The answers of all workers, this one included, in the workers' order, without those that have none within
   * `timeoutMs`; or main's answer alone. Rejects with a clear Error past `BUS_QUESTIONS_MAX` waiting questions, and
   * where main does not answer.
   */
  ask<Value = unknown>(
    kind: BusKind,
    payload: unknown,
    timeoutMs: number = BUS_TIMEOUT_MS,
  ): Promise<Value[]> {
    if (this.#waiting.size >= BUS_QUESTIONS_MAX) {
      return Promise.reject(
        new Error(`Cannot request ${kind}: ${BUS_QUESTIONS_MAX} requests are pending`),
      );
    }
    const askId = ++this.#lastAskId;
    return new Promise<unknown[]>((resolve, reject) => {
      const isForMain = isMainQuestion(kind);
      const timer = setTimeout(() => {
        if (!isForMain) this.#finish(askId);
        else this.#fail(askId, `Cannot request ${kind}: no answer within ${timeoutMs} ms`);
      }, timeoutMs);
      const left = isForMain ? 1 : this.outbox.others.length + 1;
      this.#waiting.set(askId, { kind, answers: [], left, resolve, reject, timer });
      try {
        if (isForMain) this.#post({ type: "bus-ask", askId, kind, payload });
        else this.#askWorkers({ askId, kind, payload }, timeoutMs);
      } catch (error) { // A payload that cannot be sent.
        this.#fail(askId, errorText(error));
      }
    }) as Promise<Value[]>;
  }

  /** Sets what answers questions of `kind`; a later call replaces the earlier answerer. */
  answer(kind: BusKind, answerer: BusAnswerer): void {
    this.#answerers.set(kind, answerer);
  }

  /** Takes a message from main; false if it is not the bus's. */
  receive(message: { readonly type: string }): boolean {
    if (message.type !== "bus-answer") return false;
    const { askId, answer, error } = message as BusAnswer;
    if (error === undefined) this.#take(askId, 0, { value: answer });
    else this.#fail(askId, error);
    return true;
  }

  /** Rejects every waiting question and takes no more messages; for a worker that stops. */
  close(): void {
    for (const [askId, { kind }] of [...this.#waiting]) {
      this.#fail(askId, `Cannot request ${kind}: the worker is stopping`);
    }
    this.reader.close();
  }

  /** One by one, so that a worker that is busy keeps the question from nobody else. */
  #askWorkers(question: Question, timeoutMs: number): void {
    const bytes = serialize(question), { askId } = question;
    for (const worker of this.outbox.others) {
      this.outbox.send([worker], TOPIC.question, bytes, timeoutMs).then(
        (isSent) => isSent || this.#take(askId, worker, null),
      );
    }
    void this.#answerOf(question).then((answer) => this.#take(askId, this.#workerIndex, answer));
  }

  async #answerTo(asker: number, question: Question): Promise<void> {
    const answer = await this.#answerOf(question), { askId } = question;
    try {
      const bytes = serialize([askId, answer]);
      await this.outbox.send([asker], TOPIC.answer, bytes, BUS_TIMEOUT_MS);
    } catch { // It cannot be serialized.
      await this.outbox.send([asker], TOPIC.answer, serialize([askId, null]), BUS_TIMEOUT_MS);
    }
  }

  async #answerOf({ kind, payload }: Question): Promise<Answer> {
    // Not within the command that asks.
    await Promise.resolve();
    try {
      const answerer = this.#answerers.get(kind);
      return answerer === undefined ? null : { value: await answerer(payload) };
    } catch {
      return null;
    }
  }

  /** An answer that comes after its time was over is dropped. */
  #take(askId: number, worker: number, answer: Answer): void {
    const waiting = this.#waiting.get(askId);
    if (waiting === undefined) return;
    waiting.answers[worker] = answer;
    if (--waiting.left === 0) this.#finish(askId);
  }

  #finish(askId: number): void {
    const { answers, resolve } = this.#remove(askId)!;
    resolve(answers.flatMap((answer) => answer ? [answer.value] : []));
  }

  #fail(askId: number, text: string): void {
    this.#remove(askId)?.reject(new Error(text));
  }

  #remove(askId: number): Waiting | undefined {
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
