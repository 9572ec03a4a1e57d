// Carries a member's orders to the log of its group, and the log's answers back; it judges nothing.
import type { GroupLog, LogReading } from "./replication_log.ts";
import type { GroupMember, LogOrders } from "./group_member.ts";

export class LogLink implements LogOrders {
  readonly #log: GroupLog;
  readonly #nowMs: () => number;
  #member!: Pick<GroupMember, "checked" | "read" | "interrupted" | "answered">;
  #checks = 0;
  #reading: LogReading | null = null;

  constructor(log: GroupLog, nowMs: () => number) {
    this.#log = log;
    this.#nowMs = nowMs;
  }

  /** Whose orders come, and who gets the answers. */
  serve(member: Pick<GroupMember, "checked" | "read" | "interrupted" | "answered">): void {
    this.#member = member;
  }

  check(sequence: number): void {
    const number = ++this.#checks;
    void this.#log.look(sequence).then((look) => {
      // Of two that are under way only the later one is waited for.
      if (number === this.#checks) this.#member.checked(look, this.#nowMs());
    });
  }

  follow(from: number): void {
    this.rest();
    const reading = this.#log.read(from);
    this.#reading = reading;
    void this.#carry(reading);
  }

  rest(): void {
    this.#reading?.stop();
    this.#reading = null;
  }

  append(expected: number, bytes: Uint8Array): void {
    void this.#log.append(expected, bytes).then((sequence) =>
      this.#member.answered(sequence, this.#nowMs())
    );
  }

  async #carry(reading: LogReading): Promise<void> {
    for (;;) {
      const record = await reading.next();
      if (this.#reading !== reading) return;
      if (record === null) break;
      this.#member.read(record.sequence, record.bytes, this.#nowMs());
    }
    this.#reading = null;
    this.#member.interrupted(this.#nowMs());
  }
}
