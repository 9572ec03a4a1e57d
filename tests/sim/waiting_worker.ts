// A worker of the blocking simulation. Its clients block on keys, and its producer writes values.
import { EnginePath, type SharedMemories } from "../support/engine/engine_path.ts";
import { ParkingClient } from "../support/engine/parking_client.ts";

export interface WaitingTask {
  readonly shared: SharedMemories;
  readonly keys: readonly string[];
  readonly clientCount: number;
  readonly durationMs: number;
  readonly seed: number;
}

export interface WaitingReport {
  readonly made: readonly string[];
  readonly taken: readonly string[];
  readonly timeouts: number;
  readonly watches: number;
}

const scope = self as unknown as {
  onmessage: (event: MessageEvent<WaitingTask>) => void;
  postMessage(message: WaitingReport): void;
};

scope.onmessage = async ({ data: task }) => {
  const { shared, keys, clientCount, durationMs } = task, { workerIndex } = shared;
  const path = new EnginePath(null, [], { shared, clock: "system" }),
    untilMs = performance.now() + durationMs;
  const made: string[] = [], taken: string[] = [];
  let timeouts = 0, state = task.seed * 16 + workerIndex + 1;
  const draw = (count: number) => {
    state = Math.imul(state, 1_664_525) + 1_013_904_223 | 0;
    return (state >>> 8) % count;
  };

  const serveClient = async (id: number) => {
    const client = new ParkingClient(path.engine, id);
    while (performance.now() < untilMs) {
      const wanted = Array.from({ length: 1 + draw(3) }, () => keys[draw(keys.length)]);
      const reply = await client.take([...new Set(wanted)], 1 + draw(8));
      if (reply === "*-1\r\n") timeouts++;
      else taken.push(reply.split("\r\n")[1]);
    }
  };
  const produce = async () => {
    for (let number = 0; performance.now() < untilMs; number++) {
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
  scope.postMessage({ made, taken, timeouts, watches: path.engine.store.watchCount() });
};
