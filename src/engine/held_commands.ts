// Runs one admitted command whose shards are already held: in EXEC, in a script, or for a blocked
// client. It takes no lock, and blocks only to read an undeclared value from the disk cache.
import type { Command } from "../commands/command.ts";
import * as K from "../commands/command_definition.ts";
import type { CommandContext, Finish } from "../commands/context/context.ts";
import { INTERNAL_ERROR, OUT_OF_MEMORY } from "../protocol/error_replies.ts";
import type { KeyRange } from "../store/store.ts";
import type { ChangeRunner } from "./change_runner.ts";
import type { CommandFailures } from "./command_failures.ts";
import { keysOf } from "./command_keys.ts";
import type { DiskTier } from "./disk/disk_tier.ts";
import type { HeldShards } from "./held_shards.ts";
import { notifyMisses } from "./miss_events.ts";
import { noteReads } from "./read_notes.ts";

/** Runs commands whose shards are already locked. One per worker. */
export class HeldCommands {
  readonly #context: CommandContext;
  readonly #changes: ChangeRunner;
  readonly #failures: CommandFailures;

  constructor(context: CommandContext, changes: ChangeRunner, failures: CommandFailures) {
    this.#context = context;
    this.#changes = changes;
    this.#failures = failures;
  }

  /**
   * Runs the loaded command. Returns false if it was rejected for lack of memory. `finish` is the
   * reply of a command that has queried other workers beforehand. A read of many keys stops when
   * the replies exceed `outputBytesMax`.
   */
  run(command: Command, finish: Finish | null, outputBytesMax: number): boolean {
    const c = this.#context, { misses } = c;
    c.reply.mark();
    try {
      const isDone = this.#run(command, finish, outputBytesMax);
      c.store.endUnloggedChange();
      if (c.diskValues.isRequested) throw new Error("a value on disk was not loaded");
      if (c.misses > misses) notifyMisses(c, command);
      return isDone;
    } catch (error) {
      this.#failures.report(error, command.name);
      this.#failures.clearContext();
      c.isLocked = true;
      c.reply.error(INTERNAL_ERROR);
      return true;
    }
  }

  #run(command: Command, finish: Finish | null, outputBytesMax: number): boolean {
    const c = this.#context;
    c.needsLock = false;
    c.retry.clear();
    const { disk } = this;
    if (disk !== null && !command.needsLua && !disk.loadValues(command)) {
      return c.fail(OUT_OF_MEMORY, false);
    }
    if (c.session.tracking !== null) noteReads(c, command);
    if (this.#changes.rules.isActive && !command.mayWrite) this.#noteSeen(command);
    switch (command.kind) {
      case K.UNLOCKED:
        if (finish !== null) finish(c.reply);
        else command.run(c);
        return true;
      case K.READ:
      case K.READ_ALL: {
        command.run(c);
        const rest = c.afterUnlock;
        c.afterUnlock = null;
        rest?.();
        return true;
      }
      case K.READ_EACH:
        this.#runEach(command, outputBytesMax);
        return true;
      default:
        return command.prepare?.(c) === false || this.#changes.runHeld(command);
    }
  }

  /** The disk cache, or null if it is off. */
  get disk(): DiskTier | null {
    return this.#changes.disk;
  }

  /** Records that the starting transaction depends on a watched key's value. */
  noteWatched(key: KeyRange): void {
    if (this.#changes.rules.isActive) this.#changes.rules.noteSeen(key);
  }

  #noteSeen(command: Command): void {
    if (command.kind === K.UNLOCKED) return;
    const c = this.#context, { count, positions } = keysOf(c, command);
    for (let i = 0; i < count; i++) this.#changes.rules.noteSeen(c.key(positions[i]));
  }

  /** Serves blocked clients after the last command, while `shards` are still held. */
  serveKeys(shards: HeldShards): void {
    this.#changes.rules.forgetSeen();
    if (this.#changes.keys.isDue) this.#changes.keys.serve(shards);
  }

  /** Frees what the command no longer needs: unused staged memory and decompressed values. */
  end(): void {
    const c = this.#context;
    c.staging.discard();
    c.forgetPins();
    if (!c.decompressedValues.isEmpty) c.decompressedValues.clear();
    c.targetIndex = 0;
  }

  #runEach(command: Command, outputBytesMax: number): void {
    const c = this.#context, last = command.lastKeyIn(c.argCount), { firstKey, keyStep } = command;
    c.count = 0;
    if (command.begin!(c, Math.floor((last - firstKey) / keyStep) + 1) === false) return;
    for (let key = firstKey; key <= last; key += keyStep) {
      command.each!(c, key);
      if (c.reply.out.segmentBytes > outputBytesMax) break;
    }
    command.run(c);
  }
}
