// CLIENT PAUSE in one worker: which commands wait, and their release in order of arrival.
//
// Each paused command takes a ticket from a counter that all workers share. After the pause, the
// worker with the oldest ticket releases its consecutive tickets, lets them run, and passes the
// turn on.
import type { Command } from "../../commands/command.ts";
import type { CommandContext } from "../../commands/context/context.ts";
import { PAUSE, SWITCH_OVER, Wait } from "../../commands/context/wait.ts";
import { COMMANDS } from "../../commands/table.ts";
import type { Invocation } from "../../protocol/key_spec.ts";
import { RequestBatch } from "../../protocol/request_batch.ts";

const EXEC = COMMANDS.get("exec");
/** The longest delay of a timer. A longer pause uses several. */
const TIMER_MS_MAX = 2 ** 31 - 1;

interface PausedCommand {
  readonly wait: Wait;
  readonly isWrite: boolean;
}

export class ClientPause {
  readonly #context: CommandContext;
  /**
   * The paused commands, by their number in the order of arrival (ticket). A command that stopped
   * waiting early leaves null, because later tickets are released only after this one.
   */
  readonly #queue = new Map<number, PausedCommand | null>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(context: CommandContext) {
    this.#context = context;
  }

  /**
   * Returns a wait if the current pause applies to the loaded command, or null if the command may
   * run.
   */
  check(command: Command): Wait | null {
    const c = this.#context, { settings } = c.services;
    const isWrite = command === EXEC ? this.#transactionWrites() : this.#mayWrite(command, c);
    const pausesAll = settings.pauseOfAllEndsAtMs > c.nowMs;
    if (!isWrite && (!pausesAll || command.has("while_paused"))) return null;
    return this.#enqueue(isWrite);
  }

  /** Resolves when keys may be changed. Long work that writes calls it between its time slices. */
  async whenWritable(): Promise<void> {
    const { services: { settings }, runners: { clock } } = this.#context;
    while (settings.pauseEndsAtMs > clock.nowMs()) await this.#enqueue(true).done;
  }

  #enqueue(isWrite: boolean): Wait {
    const { services: { settings }, runners: { clock } } = this.#context;
    const isClientPause = settings.clientPauseEndsAtMs(isWrite) > clock.nowMs();
    const wait = Wait.toRetry(isClientPause ? PAUSE : SWITCH_OVER);
    const ticket = settings.takePauseTicket();
    this.#queue.set(ticket, { wait, isWrite });
    wait.onEnd(() => this.#queue.set(ticket, null));
    this.#timer ??= setTimeout(() => this.release(), 0);
    return wait;
  }

  #mayWrite(command: Command, call: Invocation): boolean {
    if (!command.mayWrite) return command.has("paused_as_write");
    return command.isWrite || !this.#context.runners.scripts.declaresNoWrites(command.name, call);
  }

  #transactionWrites(): boolean {
    const transaction = this.#context.session.transaction;
    if (transaction === null || transaction.commandCount === 0) return false;
    const batch = new RequestBatch();
    for (const queued = transaction.commands.cursor(); queued.next();) {
      queued.load(batch);
      if (this.#mayWrite(queued.command, { batch, first: 0, argCount: batch.argCount })) {
        return true;
      }
    }
    return false;
  }

  /**
   * Releases the commands that need not wait any longer. Call it when the pause has changed, or
   * another worker has released the commands before them.
   */
  release(): void {
    const { services: { settings }, runners: { clock } } = this.#context, nowMs = clock.nowMs();
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#queue.size === 0) return;
    const { pauseEndsAtMs, pauseOfAllEndsAtMs } = settings;
    if (pauseEndsAtMs <= nowMs) return this.#takeTurn();
    const pausesAll = pauseOfAllEndsAtMs > nowMs;
    for (const paused of this.#queue.values()) {
      if (!pausesAll && paused?.isWrite === false) paused.wait.end();
    }
    const leftMs = (pausesAll ? pauseOfAllEndsAtMs : pauseEndsAtMs) - nowMs;
    this.#timer = setTimeout(() => this.release(), Math.min(leftMs, TIMER_MS_MAX));
  }

  #takeTurn(): void {
    const { services: { settings, yieldToClients }, runners } = this.#context;
    const first = settings.pauseTurn;
    let turn = first;
    for (; this.#queue.has(turn); turn = (turn + 1) | 0) {
      this.#queue.get(turn)?.wait.end();
      this.#queue.delete(turn);
    }
    if (turn === first) return;
    void yieldToClients().then(() => {
      if (settings.passPauseTurn(turn)) runners.announceSettings();
    });
  }
}
