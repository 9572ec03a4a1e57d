// Saves the running command while others run inside it: the commands of EXEC, a script, or a
// blocked client.
import type { CommandContext } from "../commands/context/context.ts";
import type { ReplyWriter } from "../protocol/reply_writer.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import type { Session } from "../session.ts";
import type { AclCommand } from "../acl/acl_command.ts";

/** Holds one saved command, and is reused. */
export class NestedCall {
  #command!: AclCommand;
  #batch!: RequestBatch;
  #first = 0;
  #argCount = 0;
  #isText = false;
  #reply!: ReplyWriter;
  #session!: Session;
  #isInTransaction = false;
  #isLocked = false;
  #count = 0;

  save(c: CommandContext): void {
    this.#command = c.command;
    this.#batch = c.batch;
    this.#first = c.first;
    this.#argCount = c.argCount;
    this.#isText = c.isText;
    this.#reply = c.reply;
    this.#session = c.session;
    this.#isInTransaction = c.isInTransaction;
    this.#isLocked = c.isLocked;
    this.#count = c.count;
  }

  restore(c: CommandContext): void {
    c.command = this.#command;
    c.batch = this.#batch;
    c.first = this.#first;
    c.argCount = this.#argCount;
    c.isText = this.#isText;
    c.reply = this.#reply;
    c.session = this.#session;
    c.isInTransaction = this.#isInTransaction;
    c.isLocked = this.#isLocked;
    c.count = this.#count;
  }
}
