// A worker of the lease simulation. Its clients compute values, give up, disconnect, finish late
// and delete keys.
import { EnginePath } from "../support/engine/engine_path.ts";
import { serveEngineTask } from "../support/engine/engine_workers.ts";
import { ParkingClient } from "../support/engine/parking_client.ts";

/** A worker that gets little CPU continues past the duration, until it has seen each state this often. */
const REPLIES_MIN = 4;

export interface LeaseTask {
  /** Calm keys only expire. Wild keys are in another database, and are also deleted and flushed. */
  readonly calmKeys: readonly string[];
  readonly wildKeys: readonly string[];
  readonly ttlMs: number;
  readonly clientCount: number;
  readonly durationMs: number;
  readonly seed: number;
}

/** A granted lease, or a value stored under one, with the Unix times in ms of request and reply. */
export interface LeaseNote {
  readonly key: string;
  readonly isStored: boolean;
  readonly askedAtMs: number;
  readonly endedAtMs: number;
  /** From the reply until this time, no other client may compute the value. */
  readonly aloneUntilMs: number;
}

export interface LeaseReport {
  readonly notes: readonly LeaseNote[];
  readonly states: Readonly<Record<string, number>>;
  /** The most by which a wait exceeded its timeout. */
  readonly lateMsMax: number;
}

serveEngineTask<LeaseTask, LeaseReport>(async ({ shared, task }) => {
  const path = new EnginePath(null, [], { shared, clock: "system" }),
    untilMs = performance.now() + task.durationMs;
  const notes: LeaseNote[] = [], states: Record<string, number> = {};
  let lateMsMax = 0, ids = 0, state = task.seed * 16 + shared.workerIndex + 1;
  const draw = (count: number) => {
    state = Math.imul(state, 1_664_525) + 1_013_904_223 | 0;
    return (state >>> 8) % count;
  };
  const rest = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

  /** Runs one request, and returns whether the client is still connected. */
  const ask = async (client: ParkingClient): Promise<boolean> => {
    const isWild = draw(4) === 0, keys = isWild ? task.wildKeys : task.calmKeys;
    const key = keys[draw(keys.length)], waitMs = draw(30);
    await client.run(`SELECT ${isWild ? 1 : 0}`);
    if (isWild && draw(4) === 0) await client.run(`DEL ${key}`);
    if (isWild && draw(20) === 0) await client.run("FLUSHDB");
    const beganMs = performance.now(), askedAtMs = Date.now();
    const leaseMs = 5 + draw(40);
    const reply = await client.run(`GETLEASE ${key} WAIT ${waitMs} LEASE ${leaseMs} TIED`);
    const endedAtMs = Date.now();
    lateMsMax = Math.max(lateMsMax, performance.now() - beganMs - waitMs);
    const [name, value, token] = reply.split(" ");
    states[name] = (states[name] ?? 0) + 1;
    if (name === "hit" && value !== key) throw new Error(`${key} has ${value}`);
    if (name !== "lease") return true;
    await rest(draw(12));
    const end = draw(10), doneAtMs = Date.now();
    const aloneUntilMs = Math.min(askedAtMs + leaseMs, doneAtMs);
    notes.push({ key, isStored: false, askedAtMs, endedAtMs, aloneUntilMs });
    if (end === 0) await client.run(`LEASE ${key} ${token} 0`);
    else if (end === 1) client.leave();
    else {
      const stored = await client.run(`SET ${key} ${key} PX ${task.ttlMs} LEASE ${token}`);
      if (stored === "OK") {
        const aloneUntilMs = doneAtMs + task.ttlMs;
        notes.push({
          key,
          isStored: true,
          askedAtMs: doneAtMs,
          endedAtMs: Date.now(),
          aloneUntilMs,
        });
      }
    }
    return end !== 1;
  };
  const isCovered = () => ["hit", "lease", "busy"].every((name) => states[name] >= REPLIES_MIN);
  const serve = async () => {
    let client = new ParkingClient(path.engine, ++ids);
    while (performance.now() < untilMs || !isCovered()) {
      if (!await ask(client)) client = new ParkingClient(path.engine, ++ids);
      if (draw(4) === 0) await rest(draw(10));
    }
  };
  await Promise.all(Array.from({ length: task.clientCount }, serve));
  // Other workers' clients may still be waiting for this worker's leases.
  await rest(100);
  return { notes, states, lateMsMax };
});
