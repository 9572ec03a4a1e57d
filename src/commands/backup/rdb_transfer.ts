// Sends this server's data at one point in time to a client, as an RDB file.
//
//   an empty line each second, until the copy is complete | $EOF:mark CRLF | the file | mark
import { ProcessState } from "../../config/settings.ts";
import { RdbFileWriter } from "../../rdb/file_writer.ts";
import { runPaced, type WaitingWork } from "../../runtime/pacing.ts";
import { sleep } from "../../runtime/sleep.ts";
import type { Session } from "../../session.ts";
import { manifestsAdded } from "../../store/store.ts";
import { TableError } from "../../table_format/table_error.ts";
import { CommandContext } from "../context/context.ts";
import { SLICE_MS } from "../context/turns.ts";
import { askManager } from "../tables/manager_requests.ts";
import { KeySpool, type ServerState } from "./key_spool.ts";
import { ALL_KEYS, type KeySelection, PointInTimeCopy } from "./point_in_time_copy.ts";
import { TableStrings } from "./table_strings.ts";

const UNSENT_BYTES_MAX = 1 << 20;
const POLL_MS = 2;
const KEEPALIVE_MS = 1000;
/** The time between two pauses, in which the writers of all workers run. */
const RESUME_MS = 1;
/** It outlasts a script that keeps this worker from renewing the pin. */
const PIN_MS = 3_600_000;
const encoder = new TextEncoder();

type Server = Pick<CommandContext, "store" | "services" | "runners">;

export class RdbTransfer {
  readonly #context: CommandContext;
  readonly #session: Session;
  #hasBegunFile = false;
  readonly #pinId: string = crypto.randomUUID();
  /** It runs while the tables' files are pinned, so that those of the point in time can be read later. */
  #pinRenewal: ReturnType<typeof setInterval> | null = null;

  constructor({ store, services, runners }: Server, session: Session) {
    this.#context = new CommandContext(store, services, null, runners);
    this.#session = session;
  }

  /**
   * Sends the file, or an error, once the `previous` transfer has ended. Returns early if the client disconnects. If the file has begun, a
   * failure leaves out the final mark, so that the client knows that the file is incomplete.
   */
  async send(selection: Partial<KeySelection>, previous: Promise<unknown>): Promise<void> {
    const { services } = this.#context;
    const keepalive = setInterval(() => this.#push(encoder.encode("\n")), KEEPALIVE_MS);
    try {
      await previous;
      using spool = new KeySpool(await services.prepareScratchFile!());
      const state = await this.#copy(spool, { ...ALL_KEYS, ...selection });
      clearInterval(keepalive);
      if (state !== null) await this.#sendFile(spool, state);
    } catch (error) {
      const problem = `the backup failed: ${(error as Error).message.replace(/[\r\n]+/g, " ")}`;
      services.log("warning", problem);
      if (!this.#hasBegunFile) this.#push(encoder.encode(`-ERR ${problem}\r\n`));
    } finally {
      clearInterval(keepalive);
      if (this.#pinRenewal !== null) {
        clearInterval(this.#pinRenewal);
        await this.#pinFiles(0).catch(TableError.from);
      }
    }
  }

  /** Fills the spool. Returns null if the client has disconnected. */
  async #copy(spool: KeySpool, selection: KeySelection): Promise<ServerState | null> {
    const { changeMarks } = this.#context.store;
    while (!changeMarks.tryBegin()) {
      if (this.#session.isClosing) return null;
      await sleep(POLL_MS);
    }
    try {
      return await this.#runCopy(new PointInTimeCopy(this.#context, spool, selection));
    } finally {
      changeMarks.end();
    }
  }

  async #runCopy(copy: PointInTimeCopy): Promise<ServerState | null> {
    const { store, services, runners } = this.#context;
    // One time for the whole copy, so that nothing expires in the middle of a value. The file has
    // the expiry times of keys that expire later.
    this.#context.nowMs = runners.clock.nowMs();
    while (!this.#session.isClosing) {
      if (this.#pinRenewal === null && store.shards.some(manifestsAdded)) {
        await this.#pinFiles(PIN_MS);
        const renew = (): Promise<unknown> => this.#pinFiles(PIN_MS).catch(TableError.from);
        this.#pinRenewal = setInterval(renew, KEEPALIVE_MS);
      }
      const step = copy.advance();
      if (services.settings.state === ProcessState.STARTING) {
        throw new Error("this node is reloading its data");
      }
      if (step.done) {
        const pauseMs = copy.longestPauseMs.toFixed(1);
        services.log(
          "info",
          `copied the keys for a backup; longest pause of writes: ${pauseMs} ms`,
        );
        return step.value;
      }
      await step.value;
      await (copy.pausesWriters ? sleep(RESUME_MS) : services.yieldToClients());
    }
    return null;
  }

  async #sendFile(spool: KeySpool, state: ServerState): Promise<void> {
    const mark = crypto.getRandomValues(new Uint8Array(20)).toHex();
    spool.finish();
    this.#hasBegunFile = true;
    this.#push(encoder.encode(`$EOF:${mark}\r\n`));
    const writer = new RdbFileWriter((bytes) => this.#push(bytes.slice()));
    for (const code of state.libraries) writer.library(code);
    for (const index of state.indexes) writer.index(index);
    const isComplete = await runPaced(this.#writeKeys(spool, writer, state), {
      sliceMs: SLICE_MS,
      pause: () => this.#awaitClient(),
      isCancelled: () => this.#session.isClosing,
    });
    if (isComplete === undefined) return;
    writer.finish();
    this.#push(encoder.encode(mark));
  }

  *#writeKeys(spool: KeySpool, writer: RdbFileWriter, state: ServerState): WaitingWork<true> {
    yield* new TableStrings(this.#context.services, writer).writeAll(spool, state);
    return true;
  }

  /** Serves other clients, at least until this one has read most of what was sent. */
  async #awaitClient(): Promise<void> {
    const session = this.#session;
    await this.#context.services.yieldToClients();
    while (session.bufferedBytes().output > UNSENT_BYTES_MAX && !session.isClosing) {
      await sleep(POLL_MS);
    }
  }

  #pinFiles(durationMs: number): Promise<void> {
    return askManager(this.#context.services, "pinForBackup", this.#pinId, durationMs);
  }

  #push(bytes: Uint8Array): void {
    this.#session.push(bytes, Infinity);
  }
}
