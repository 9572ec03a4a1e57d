// A thread of the disk cache simulation. The last one moves values to disk. The others change their
// own keys, which they check against a model, and read everybody's.
import { Demoter } from "../../src/disk_cache/demoter.ts";
import { plain } from "../support/clients/reply_parser.ts";
import { EngineClient } from "../support/engine/engine_client.ts";
import { EnginePath } from "../support/engine/engine_path.ts";
import { serveEngineTask } from "../support/engine/engine_workers.ts";
import { randomFrom } from "../support/store/store_access.ts";

export interface DiskTask {
  readonly flags: readonly string[];
  readonly seed: number;
  readonly writers: number;
  readonly commands: number;
  /** The number of writers that have finished. */
  readonly finished: Int32Array;
}

const KEYS = 150;
const LENGTHS = [3000, 6000, 9000, 30_000, 30_000, 140_000, 470_000];
/** A value is one unit repeated, so that a mixture of two is detected. */
const UNIT_BYTES = 20;

serveEngineTask<DiskTask, string[]>(async ({ shared, task }) => {
  const path = new EnginePath(null, task.flags, { shared, clock: "system" }),
    isMover = shared.workerIndex === task.writers;
  return isMover ? move(path, task) : await write(path, task, shared.workerIndex);
});

function move({ engine, cacheFile }: EnginePath, { finished, writers }: DiskTask): string[] {
  const { store, services: { settings }, clock } = engine, offences: string[] = [];
  const demoter = new Demoter({
    store,
    settings,
    file: cacheFile!,
    effects: null,
    bytesPerDayMax: 0,
    waitMs: 500,
    syncWal: () => () => true,
    nowMs: () => clock.nowMs(),
    log: (_, text) => offences.push(text),
  });
  while (Atomics.load(finished, 0) < writers) {
    // Now and then everything moves, so that values in use do too.
    if (clock.nowMs() % 16 < 4) store.disk.demandBytes = store.account.limitBytes;
    if (demoter.step() !== 0) store.disk.sleep(1);
  }
  return offences;
}

async function write({ engine }: EnginePath, task: DiskTask, own: number): Promise<string[]> {
  const random = randomFrom(task.seed + own), client = new EngineClient(engine);
  const model = new Map<string, string>(), offences: string[] = [];
  const keyOf = (writer: number) => `${writer}:${random.below(KEYS)}:`;
  const check = (key: string, value: unknown) => {
    if (value === null) return void model.delete(key);
    const text = String(value),
      isWhole = text === "".padEnd(text.length, text.slice(0, UNIT_BYTES));
    const isCurrent = !key.startsWith(`${own}:`) || text === model.get(key);
    if (!isWhole || !isCurrent || !text.startsWith(key)) {
      offences.push(`${key} is ${text.slice(0, 60)}`);
    }
  };
  void engine.disk!.followTail();
  for (let step = 0; step < task.commands && offences.length === 0; step++) {
    const key = keyOf(own), other = keyOf(random.below(task.writers));
    const unit = `${key}${step}`.padEnd(UNIT_BYTES, "."), old = model.get(key);
    const ask = async (...words: string[]) => plain(await client.command(...words));
    const choice = random.below(10);
    if (choice < 3 || old === undefined) {
      model.set(key, "".padEnd(LENGTHS[random.below(LENGTHS.length)], unit));
      await ask("SET", key, model.get(key)!);
    } else if (choice === 3) {
      // In place, and with the same length. A key that was evicted gets the same value.
      model.set(key, "".padEnd(old.length, unit));
      await ask("SETRANGE", key, "0", model.get(key)!);
    } else if (choice === 4) {
      const script =
        "return redis.call('exists', KEYS[1]) == 1 and redis.call('append', KEYS[1], ARGV[1])";
      const added = old.slice(0, UNIT_BYTES);
      if (await ask("EVAL", script, "1", key, added) !== null) model.set(key, old + added);
    } else if (choice === 5) {
      const replies = await client.pipeline([["MULTI"], ["GET", key], ["GET", other], ["EXEC"]]);
      (plain(replies[3]) as unknown[]).forEach((value, i) => check([key, other][i], value));
    } else if (choice < 8) {
      (await ask("MGET", key, other) as unknown[]).forEach((value, i) =>
        check([key, other][i], value)
      );
    } else check(other, await ask("GET", other));
    if (step % 16 === 0) await engine.services.yieldToClients();
  }
  Atomics.add(task.finished, 0, 1);
  // The others may wait for this thread to sweep its shards.
  while (Atomics.load(task.finished, 0) < task.writers) await engine.services.yieldToClients();
  await engine.services.yieldToClients();
  return offences;
}
