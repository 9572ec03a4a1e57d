// A stand-in for the worker that hosts connections, for tests that create their own sockets.
import assert from "node:assert/strict";
import { ReplyBuffer } from "../../../src/protocol/reply_buffer.ts";
import { RequestBatch } from "../../../src/protocol/request_batch.ts";
import { RespWriter } from "../../../src/protocol/resp_writer.ts";
import { TextWriter } from "../../../src/protocol/text_writer.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import { Connection } from "../../../src/server/tcp/connection.ts";
import type { Socket } from "../../../src/runtime/socket.ts";
import type { ConnectionHost } from "../../../src/server/tcp/connection_host.ts";
import { LingeringClose } from "../../../src/server/tcp/lingering_close.ts";
import { ReadBufferPool } from "../../../src/server/tcp/read_buffer.ts";
import { SendRound } from "../../../src/server/tcp/send_round.ts";
import { OutputBudget } from "../../../src/server/tcp/output_budget.ts";
import { UnreadLimits } from "../../../src/server/tcp/unread_limits.ts";
import { CountedTurns } from "./counted_turns.ts";
import { EnginePath } from "./engine_path.ts";
import { LIMITS } from "./parsing_connection.ts";
import { KeyPrefetch } from "../../../src/server/tcp/key_prefetch.ts";
import { InputBudget } from "../../../src/server/input_budget.ts";

export function createConnectionHost(turns = new CountedTurns()): ConnectionHost {
  const { engine } = new EnginePath();
  const pool = new ReplyChunkPool(), out = new ReplyBuffer(pool);
  const { settings, config } = engine.services;
  const unread = new UnreadLimits(settings, config);
  return {
    engine,
    batch: new RequestBatch(),
    out,
    resp: new RespWriter(out),
    text: new TextWriter(out),
    pool,
    readBuffers: new ReadBufferPool(),
    prefetch: new KeyPrefetch(engine.store),
    counters: engine.metrics.counters,
    gate: null,
    chore: { isWaiting: false, runBetween() {} },
    turns,
    round: new SendRound(),
    lingering: new LingeringClose(turns),
    limits: { ...LIMITS, outOfLineBytesMin: 65_536 },
    unread,
    inputs: new InputBudget(() => settings.memoryPlan(config)),
    budget: new OutputBudget([], unread, engine.metrics.counters),
    valueBytesMax: () => 2 ** 26,
    memoryPlan: () => settings.memoryPlan(config),
    onClosed() {},
    log: (text) => assert.fail(text),
  };
}

export function connect(host: ConnectionHost, socket: Socket, id = 1): Connection {
  const start = { id, address: "", localAddress: "", createdAtMs: 0, isAuthenticated: true };
  return new Connection(host, socket, start);
}
