// `mayfly import --follow`: replicates a running server or cluster until it is interrupted.
import { counted } from "../../config/counted.ts";
import { formatMemorySize } from "../../config/memory_size.ts";
import { ConnectionError, type Endpoint } from "../client/connection.ts";
import { onStopSignal } from "../stop_signal.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { evictedIn } from "./server_checks.ts";
import { FollowedPrimary } from "./followed_primary.ts";
import { Follower, POLL_MS } from "./follower.ts";
import { Replayer } from "./replayer.ts";
import { SkippedKeys } from "./skipped_keys.ts";
import { sleep } from "../../runtime/sleep.ts";

/** Without a terminal, the progress is printed this often. */
const REPORT_MS = 10_000;
/** After catching up, a target is reported as behind once its lag reaches this. */
const BEHIND_MS = 5000;

/**
 * Replicates `source` into `target` until a stop signal. Throws unless the target ends up with
 * everything that the source had at that signal.
 */
export async function follow(
  source: Endpoint,
  target: Endpoint,
  output: ToolOutput,
): Promise<void> {
  const skipped = new SkippedKeys();
  const print = (line: string) => {
    output.progress?.("");
    output.print(`${line}\n`);
  };
  skipped.onNewReason = (reason, key) => print(`skipping ${JSON.stringify(key)}: ${reason}`);
  using resources = new DisposableStack();
  const checkEvictions = await prepareTarget(resources.use(new Replayer(target, skipped)));
  const followers = (await FollowedPrimary.findAll(source))
    .map((primary) => resources.use(new Follower(primary, target, skipped, print)));
  let isRunning = true, isStopping = false;
  resources.use(onStopSignal(() => {
    isStopping = true;
    for (const follower of followers) follower.stop();
  }));
  print(`following ${followers.map(({ name }) => name).join(", ")}`);
  const watch = async () => {
    for (let hasCaughtUp = false, reportedAtMs = performance.now(); isRunning;) {
      const isCaughtUp = followers.every((follower) => follower.isCaughtUp);
      await checkEvictions().catch((error) => {
        // The followers wait for a restarting target, so a connection error is not fatal.
        if (!(error instanceof ConnectionError)) throw error;
      });
      if (!isRunning) return;
      const status = statusOf(followers);
      const isBehind = followers.some((each) => each.activity !== null || each.lagMs > BEHIND_MS);
      if (!isStopping && isCaughtUp && !hasCaughtUp) {
        hasCaughtUp = true;
        print(
          skipped.count === 0
            ? "caught up: to switch, stop the writes to the source and press Ctrl-C"
            : `caught up, but incomplete: ${skipped.count} skipped, see above`,
        );
      } else if (!isStopping && isBehind && hasCaughtUp) {
        hasCaughtUp = false;
        print(`no longer caught up: ${status}`);
      }
      if (output.progress !== null) output.progress(status);
      else if (performance.now() - reportedAtMs >= REPORT_MS) {
        reportedAtMs = performance.now();
        print(status);
      }
      await sleep(POLL_MS);
    }
  };
  try {
    await Promise.race([Promise.all(followers.map((follower) => follower.run())), watch()]);
  } finally {
    isRunning = false;
    output.progress?.("");
  }
  for (const { name, appliedOffset } of followers) {
    if (appliedOffset !== null) print(`${name}: stopped at offset ${appliedOffset}`);
  }
  for (const line of skipped.lines()) print(line);
  await checkEvictions();
  followers.forEach(checkComplete);
  const { count } = skipped;
  if (count > 0) throw new Error(`${counted(count, "key or command", "keys or commands")} skipped`);
  print(
    followers.some(({ primaryLink }) => primaryLink !== undefined)
      ? "the target matches the source, a replica that may lag: compare the offset with its primary's"
      : "the target has every write that the source had acknowledged at the interrupt",
  );
}

/** Checks the target. Returns a function that throws if it has evicted keys since. */
async function prepareTarget(connection: Replayer): Promise<() => Promise<void>> {
  await connection.openEmpty("--follow");
  await connection.ask(["CLIENT", "REPLAY", "OFF"]);
  const read = () =>
    connection.open().then(() => connection.ask(["INFO", "stats"])).then(String).then(evictedIn);
  let before = await read();
  const check = async () => {
    const evicted = await read().catch(() => (connection.disconnect(), read()));
    // A restart or CONFIG RESETSTAT lowers the counter.
    before = Math.min(before, evicted);
    if (evicted === before) return;
    const loss = `${connection.name} has evicted ${counted(evicted - before, "key")}`;
    throw new Error(`${loss}: raise its maxmemory, run FLUSHALL on it and start again`);
  };
  // Serialize the checks, because the final one may be requested while an earlier one is pending.
  let pending = Promise.resolve();
  return () => pending = pending.then(check, check);
}

function checkComplete({ name, appliedOffset, finalOffset, primaryLink }: Follower): void {
  if (appliedOffset === null) {
    throw new Error(`stopped before the snapshot of ${name} was loaded: the target is incomplete`);
  }
  if (primaryLink === "down") {
    throw new Error(`${name} is a replica that has lost its primary, so writes may be missing`);
  }
  if (finalOffset === null) {
    throw new Error(`${name} did not confirm its offset, so later writes may be missing`);
  }
  if (appliedOffset < finalOffset) {
    throw new Error(`${name} is at offset ${finalOffset}, so its last writes are missing`);
  }
}

function statusOf(followers: readonly Follower[]): string {
  const sum = (of: (follower: Follower) => number) => followers.reduce((all, f) => all + of(f), 0);
  const busy = followers.find(({ activity }) => activity !== null);
  if (busy !== undefined) {
    const stored = sum(({ storedKeys }) => storedKeys);
    return `${followers.length > 1 ? `${busy.name}: ` : ""}${busy.activity}, ${stored} keys stored`;
  }
  const lagS = Math.max(...followers.map(({ lagMs }) => lagMs)) / 1000;
  const lag = formatMemorySize(sum(({ lagBytes }) => lagBytes));
  const age = Number.isFinite(lagS) ? `, ${lagS.toFixed(1)} s` : "";
  return `offset ${sum(({ appliedOffset }) => appliedOffset ?? 0)}, lag ${lag}${age}`;
}
