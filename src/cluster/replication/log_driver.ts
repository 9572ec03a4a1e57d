// Performs a member's log actions asynchronously and feeds the results back to it.
import type { LogReader, ReplicationLog } from "./replication_log.ts";
import type { GroupMember } from "./group_member.ts";
import type { LogActions } from "./member_actions.ts";

export class LogDriver implements LogActions {
  readonly #log: ReplicationLog;
  readonly #nowMs: () => number;
  #member!: Pick<GroupMember, "checked" | "read" | "interrupted" | "answered">;
  #checks = 0;
  #reader: LogReader | null = null;

  constructor(log: ReplicationLog, nowMs: () => number) {
    this.#log = log;
    this.#nowMs = nowMs;
  }

  /** Sets the member that receives the results. */
  attach(member: Pick<GroupMember, "checked" | "read" | "interrupted" | "answered">): void {
    this.#member = member;
  }

  check(sequence: number): void {
    const number = ++this.#checks;
    void this.#log.inspect(sequence).then((logInfo) => {
      // A later check supersedes this one.
      if (number === this.#checks) this.#member.checked(logInfo, this.#nowMs());
      for (const [i, bytes] of logInfo?.tail?.entries() ?? []) {
        if (number === this.#checks) this.#member.read(sequence + 1 + i, bytes, this.#nowMs());
      }
    });
  }

  follow(from: number): void {
    this.stopReading();
    const reader = this.#log.read(from);
    this.#reader = reader;
    void this.#consume(reader);
  }

  stopReading(): void {
    this.#reader?.stop();
    this.#reader = null;
  }

  append(expected: number, bytes: Uint8Array): void {
    void this.#log.append(expected, bytes).then((sequence) =>
      this.#member.answered(sequence, this.#nowMs())
    );
  }

  async #consume(reader: LogReader): Promise<void> {
    for (;;) {
      const record = await reader.next();
      if (this.#reader !== reader) return;
      if (record === null) break;
      this.#member.read(record.sequence, record.bytes, this.#nowMs());
    }
    this.#reader = null;
    this.#member.interrupted(this.#nowMs());
  }
}
