// When a WebSocket's long replies give up their reservations, and what stays counted.
import assert from "node:assert/strict";
import type { ValueSource } from "../../../../../src/protocol/reply_buffer.ts";
import { HttpSession } from "../../../../../src/server/http/http_session.ts";
import { SocketMemory } from "../../../../../src/server/http/sockets/socket_memory.ts";
import { READ_NO_WAIT } from "../../../../../src/session.ts";
import { EnginePath } from "../../../../support/engine/engine_path.ts";

const MIB = 2 ** 20;

Deno.test("a slow reader's reservation ends at the second sweep, and its memory stays counted", () => {
  const { settings } = new EnginePath().engine.services;
  const memory = new SocketMemory(new HttpSession(settings, READ_NO_WAIT, true, "", "", 0));
  let releasedCount = 0;
  const send = (mib: number): void => {
    memory.hold({ release: (): void => void releasedCount++ } as ValueSource);
    memory.noteMessage(mib * MIB);
  };
  const state = (): number[] => [releasedCount, settings.socketBytes / MIB];
  memory.noteMessage(1000);
  assert.deepEqual(state(), [0, 0]);
  send(8);
  memory.sweep(8 * MIB);
  assert.deepEqual(state(), [0, 8]);
  send(2);
  memory.sweep(10 * MIB);
  assert.deepEqual(state(), [1, 18]);
  memory.noteDrained();
  assert.deepEqual([...state(), memory.isHolding], [2, 8, false]);
  send(9);
  memory.close();
  send(10);
  assert.deepEqual(state(), [4, 0]);
});
