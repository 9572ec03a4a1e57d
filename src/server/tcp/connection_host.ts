// Types for the state that a worker's connections share.
import type { Engine } from "../../engine/engine.ts";
import type { ReplyBuffer } from "../../protocol/reply_buffer.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { ParseLimits, RequestBatch } from "../../protocol/request_batch.ts";
import type { LingeringClose } from "./lingering_close.ts";
import type { OutputBudget } from "./output_budget.ts";
import type { QueuePool } from "./output_queue.ts";
import type { ClientSession } from "../../engine/client_session.ts";
import type { Turns } from "../loop_turns.ts";
import type { ReadBufferPool } from "./read_buffer.ts";
import type { ReplyGate } from "../reply_gate.ts";
import type { SendRound } from "./send_round.ts";
import type { UnreadLimits } from "./unread_limits.ts";
import type { KeyPrefetch } from "./key_prefetch.ts";
import type { MemoryPlan } from "../../config/memory_plan.ts";
import type { InputBudget } from "../input_budget.ts";

/** Work that can run in steps between batches. */
export interface Chore {
  readonly isWaiting: boolean;
  /** Runs at most one short step. */
  runBetween(): void;
}

export interface ConnectionHost {
  readonly engine: Engine;
  readonly batch: RequestBatch;
  readonly out: ReplyBuffer;
  readonly resp: ReplyWriter;
  readonly text: ReplyWriter;
  readonly pool: QueuePool;
  readonly readBuffers: ReadBufferPool;
  readonly prefetch: KeyPrefetch;
  readonly counters: Float64Array;
  /** Holds replies back until their writes are in the WAL. Null without a WAL. */
  readonly gate: ReplyGate | null;
  readonly chore: Chore;
  readonly turns: Turns;
  /**
   * The send round that batches writes. Null for the sockets of the native event loop, which
   * batches writes and takes turns between clients by itself.
   */
  readonly round: SendRound | null;
  readonly lingering: LingeringClose;
  /**
   * The parser's limits, which are set before each client runs. They are plain fields, because the
   * parser reads them for each argument.
   */
  readonly limits: { -readonly [Name in keyof ParseLimits]: ParseLimits[Name] };
  readonly unread: UnreadLimits;
  readonly inputs: InputBudget;
  readonly budget: OutputBudget;
  valueBytesMax(): number;
  memoryPlan(): MemoryPlan;
  onClosed(client: ClientSession): void;
  log(text: string, client: ClientSession): void;
}
