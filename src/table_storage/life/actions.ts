// What each of the planner's actions does.
import type { FileRecord } from "./file_record.ts";
import { checkFooter, deleteCopy, noteDamage, scrub } from "./local_copies.ts";
import type { Action } from "./plan_facts.ts";
import { MEMORY_NEEDED } from "./residence_plan.ts";
import { rewrite } from "./rewrites.ts";
import type { Scheduler } from "./scheduler.ts";
import { download, listStored, purge, upload } from "./transfers.ts";

const FILE_ACTIONS = { check: checkFooter, scrub, download, repair: download, upload, purge };

/** Rejects with a `TableError` if the action has failed. */
export async function runAction(life: Scheduler, action: Action): Promise<void> {
  switch (action.kind) {
    case "measure":
      return await life.measure();
    case "list":
      return await listStored(life);
    case "give way":
      return giveWay(life, action.file, action.reason);
    case "read in":
      return await readIn(life, action.file, action.mayEvict);
    case "rewrite":
      return await rewrite(life, action.file, action.acceptsDamage);
    case "delete":
      if (action.file.isFinished) await life.ports.manifests.sync();
      return await deleteCopy(life, action.file);
    default:
      return await FILE_ACTIONS[action.kind](life, action.file);
  }
}

function giveWay(
  { ports: { memory, log, clock } }: Scheduler,
  file: FileRecord,
  reason: string,
): void {
  const level = file.isServed ? "warning" : "info";
  if (file.memory === "resident") {
    log(level, file.logLine(`is no longer resident, because ${reason}`));
  }
  if (reason === MEMORY_NEEDED) file.at("read in").postpone(clock.nowMs());
  file.memory = "none";
  memory.free(file.fileName);
}

async function readIn(life: Scheduler, file: FileRecord, mayEvict: boolean): Promise<void> {
  const { memory, log } = life.ports;
  const { fileName, inheritedBytes } = file;
  const isCancelled = (): boolean => file.memory !== "reading in";
  if (file.memory === "none") {
    file.memory = "reading in";
    file.inheritedBytes = 0;
    const badCount = await memory.readIn({ fileName, mayEvict, inheritedBytes, isCancelled }).catch(
      (error) => {
        giveWay(life, file, "it cannot be read");
        throw error;
      },
    );
    if (isCancelled()) return;
    if (badCount === undefined) return giveWay(life, file, MEMORY_NEEDED);
    file.memory = "ahead";
    void noteDamage(life, file, badCount);
  }
  if (!file.isServed || file.memory !== "ahead") return;
  file.memory = "resident";
  log("info", file.logLine("is resident"));
}
