// A worker of the blocking simulation. Its clients block on keys, and its producer writes values.
import { EnginePath } from "../support/engine/engine_path.ts";
import { serveEngineTask } from "../support/engine/engine_workers.ts";
import { ParkingClient } from "../support/engine/parking_client.ts";

/** A producer that gets little CPU continues past the duration, until it has made this many values. */
const VALUES_MIN = 200;

export interface WaitingTask {
  readonly keys: readonly string[];
  readonly clientCount: number;
  readonly durationMs: number;
  readonly seed: number;
}

export interface WaitingReport {
  readonly made: readonly string[];
  readonly taken: readonly string[];
  readonly timeouts: number;
}

serveEngineTask<WaitingTask, WaitingReport>(async ({ shared, task }) => {
  const { keys, clientCount, durationMs } = task, { workerIndex } = shared;
  const path = new EnginePath(null, [], { shared, clock: "system" }),
    untilMs = performance.now() + durationMs;
  const made: string[] = [], taken: string[] = [];
  let timeouts = 0, state = task.seed * 16 + workerIndex + 1;
  const draw = (count: number) => {
    state = Math.imul(state, 1_664_525) + 1_013_904_223 | 0;
    return (state >>> 8) % count;
  };

  const isRunning = () => performance.now() < untilMs || made.length < VALUES_MIN;
  const serveClient = async (id: number) => {
    const client = new ParkingClient(path.engine, id);
    while (isRunning()) {
      const wanted = Array.from({ length: 1 + draw(3) }, () => keys[draw(keys.length)]);
      const reply = await client.take([...new Set(wanted)], 1 + draw(8));
      if (reply === "*-1\r\n") timeouts++;
      else taken.push(reply.split("\r\n")[1]);
    }
  };
  const produce = async () => {
    for (let number = 0; isRunning(); number++) {
      const value = `${workerIndex}-${number}`, key = keys[draw(keys.length)];
      const isMulti = draw(4) === 0;
      const reply = path.replies(
        isMulti
          ? `MULTI\r\nSET ${key} ${value} NX\r\nSET other x\r\nEXEC\r\n`
          : `SET ${key} ${value} NX\r\n`,
      );
      if (isMulti ? reply.includes("*2\r\n+OK") : reply === "+OK\r\n") made.push(value);
      // The key still has an untaken value. Any change offers it to clients that blocked since.
      else path.replies(`EXPIRE ${key} 1000\r\n`);
      if (draw(8) === 0) await new Promise((resolve) => setTimeout(resolve, 0));
    }
  };
  const clients = Array.from({ length: clientCount }, (_, i) => serveClient(i + 1));
  await Promise.all([produce(), ...clients]);
  return { made, taken, timeouts };
});
