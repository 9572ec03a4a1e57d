// A load's claim on its table, which it renews until it commits or gives up, and its writes of files.
import { setImmediate } from "node:timers/promises";
import { latin1 } from "../../bytes/latin1.ts";
import { Backoff } from "../../runtime/backoff.ts";
import type { FileChunk } from "../../table_format/file_builder.ts";
import { type LoadPhase, type Manifest, manifestBytes } from "../../table_format/manifest.ts";
import { LOST_FILE } from "../../table_format/table_error.ts";
import { ErrorReply, type RawReply } from "../client/connection.ts";
import { onStopSignal } from "../stop_signal.ts";
import type { Words } from "../transfer/log_reader.ts";
import type { TableClient } from "./table_client.ts";

const RENEWAL_MS = 2000;
/** Two writes keep the server and the loader busy. */
const WRITES_MAX = 2;
/** Each failover or moved slot ends one attempt. */
const ATTEMPTS_MAX = 4;

/** What a claim needs of a `TableClient`. */
export interface ClaimClient {
  ask(name: string, command: Words): Promise<RawReply>;
}

export class LoadClaim<Client extends ClaimClient = TableClient> implements AsyncDisposable {
  /** Returns the part of the load that is done, from 0 to 1. */
  progress: () => number = () => 0;
  /** Whether the server gets one write at a time, and a rest after one that was delayed. */
  sparesReaders: boolean = false;
  isUpdate: boolean = false;
  /** Why the load was refused, for the server's log. It must have no values of rows. */
  refusal: string | null = null;
  readonly #ending: AbortController = new AbortController();
  readonly #signals: Disposable | null;
  readonly #writes: Promise<void>[] = [];
  readonly #backoff: Backoff = new Backoff();
  #timer: ReturnType<typeof setInterval> | undefined;
  #isHeld = false;
  /** The first error of the present attempt's writes. */
  #writeError: unknown = null;
  /** The count of other clients' commands at the last write. */
  #commandCount: RawReply = null;
  #phase: LoadPhase = "reading";
  #progressAtMs: number = performance.now();

  /** Only a tool `handlesSignals`, and not the server's import at startup. */
  constructor(
    readonly client: Client,
    readonly name: string,
    readonly id: string,
    handlesSignals: boolean = true,
  ) {
    const interrupt = (): void => this.#ending.abort(new Error("the load was interrupted"));
    this.#signals = handlesSignals ? onStopSignal(interrupt) : null;
  }

  /** It is aborted by Ctrl-C, and when the claim is lost. */
  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  /** Throws if another load holds the table. An update also needs a served version, and no staged one. */
  async take(...kind: [] | ["UPDATE"]): Promise<void> {
    await this.step("BEGIN", ...kind);
    this.isUpdate = kind.length > 0;
    this.#isHeld = true;
    this.#timer = setInterval(
      () => this.#renew().catch((error) => this.#ending.abort(error)),
      RENEWAL_MS,
    );
  }

  /** The next renewal reports it. */
  noteProgress(phase: LoadPhase): void {
    this.#phase = phase;
    this.#progressAtMs = performance.now();
  }

  step(name: string, ...args: readonly (string | number | Uint8Array)[]): Promise<RawReply> {
    const words = args.map((it) => typeof it === "number" ? String(it) : it);
    return this.client.ask(this.name, ["TABLE.LOAD", name, this.name, this.id, ...words]);
  }

  /** Runs a check. The server counts its failure as a refusal. */
  async checking<Result>(check: () => Result | Promise<Result>): Promise<Result> {
    try {
      return await check();
    } catch (error) {
      // The error may quote a row.
      if (!this.signal.aborted) this.refusal = "its source or its flags failed a check";
      throw error;
    }
  }

  /**
   * Reserves the space for files of these lengths, and returns whether the next load would fit too.
   * Throws if the server lacks the space. `onDropped` gets each old version that was in the way.
   */
  async create(lengths: readonly number[], onDropped?: (number: number) => void): Promise<boolean> {
    this.noteProgress("writing");
    await this.#renew();
    try {
      while (true) {
        const [outcome, number] = await this.step("CREATE", ...lengths) as [Uint8Array, number];
        if (latin1(outcome) === "created") return number === 1;
        onDropped?.(number);
      }
    } catch (error) {
      this.refusal = (error as Error).message;
      throw error;
    }
  }

  /** Starts to write a range of the file with this index. The chunk may change once it resolves. */
  async write(index: number, chunk: FileChunk): Promise<void> {
    if (this.#writes.length >= (this.sparesReaders ? 1 : WRITES_MAX)) await this.#writes.shift();
    this.#throwIfFailed();
    this.#writes.push(
      this.#write(index, chunk).catch((error) => {
        this.#writeError ??= error;
      }),
    );
    // The sockets make progress only while the event loop runs.
    await setImmediate();
  }

  /** Waits for all writes. Throws if one has failed. */
  async flush(): Promise<void> {
    await Promise.all(this.#writes.splice(0));
    this.#throwIfFailed();
  }

  /** Runs `work`, which creates, writes and commits the files, again if a cluster's new primary lacks them. */
  async despiteFailover<Result>(work: () => Promise<Result>): Promise<Result> {
    for (let attempt = 1;; attempt++) {
      try {
        return await work();
      } catch (error) {
        const { cause = error } = error as Error;
        const isLost = cause instanceof ErrorReply && cause.reason.startsWith(LOST_FILE);
        if (!isLost || attempt === ATTEMPTS_MAX) throw error;
      }
      await Promise.all(this.#writes.splice(0));
      this.#writeError = null;
    }
  }

  /** Returns the version's number. */
  async commit(args: readonly (string | number)[]): Promise<number> {
    return await this.#end("COMMIT", args) as number;
  }

  /** Replaces the table by this manifest, whose versions are the claim's files in their order. */
  async restore(manifest: Manifest): Promise<void> {
    await this.#end("RESTORE", [manifestBytes(manifest)]);
  }

  /** If the server does not answer, the claim expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#writes);
    const reason = this.refusal !== null ? [this.refusal] : [];
    if (this.#isHeld) await this.step("ABORT", ...reason).catch(() => {});
    this.#signals?.[Symbol.dispose]();
  }

  #throwIfFailed(): void {
    this.signal.throwIfAborted();
    if (this.#writeError !== null) throw this.#writeError;
  }

  async #end(name: string, args: readonly (string | number | Uint8Array)[]): Promise<RawReply> {
    await this.flush();
    this.noteProgress("committing");
    const reply = await this.step(name, ...args);
    this.#isHeld = false;
    return reply;
  }

  async #write(index: number, { offset, bytes }: FileChunk): Promise<void> {
    const startMs = performance.now();
    const commandCount = await this.step("WRITE", index, offset, bytes);
    this.noteProgress("writing");
    // Without other clients, a delay comes from the disk, and a rest would help nobody.
    const hasOthers = commandCount !== this.#commandCount;
    this.#commandCount = commandCount;
    if (this.sparesReaders && hasOthers) await this.#backoff.restAfter(startMs);
  }

  #renew(): Promise<RawReply> {
    const idleMs = Math.floor(performance.now() - this.#progressAtMs);
    return this.step("RENEW", Math.floor(100 * this.progress()), this.#phase, idleMs);
  }
}
