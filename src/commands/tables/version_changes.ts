// TABLE.SWITCH and TABLE.DROP.
import { NOT_AN_INTEGER, SYNTAX } from "../../protocol/error_replies.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { hasFiles, versionOf } from "../../table_format/manifest.ts";
import { TableError } from "../../table_format/table_error.ts";
import { manifestKey } from "../../table_format/table_keys.ts";
import { switchedTo, trimmed, without } from "../../table_format/version_states.ts";
import type { CommandContext } from "../context/context.ts";
import { askManager } from "./manager_requests.ts";
import {
  type Change,
  checkInTimeSlices,
  keptCount,
  logBytesOf,
  logChange,
  noteChange,
  removeErasedIds,
  updateAndReply,
  writeManifest,
} from "./table_changes.ts";
import { areSettled } from "./table_settling.ts";
import { nameAt, TableStore } from "./table_store.ts";
import { checkedFooter } from "./version_check.ts";

function numberAt(c: CommandContext, index: number): number {
  if (index >= c.argCount) throw TableError.of(SYNTAX);
  const number = c.argInteger(index);
  if (number > 0) return number;
  throw TableError.of(NOT_AN_INTEGER);
}

/** Returns each table's name and the number of its new version. */
function parseSwitch(c: CommandContext): Map<string, number> {
  const numbers = new Map<string, number>();
  for (let at = 1; at < c.argCount; at += 2) {
    const name = nameAt(c, at);
    if (numbers.has(name)) throw new TableError(`the table '${name}' is named twice`);
    numbers.set(name, numberAt(c, at + 1));
  }
  return numbers;
}

/** TABLE.SWITCH name version [name version ...] */
export const SWITCH: Change = {
  prepare(c: CommandContext): boolean {
    const { services, isInTransaction } = c;
    const numbers = parseSwitch(c);
    if (!areSettled(c, [...numbers.keys()])) return false;
    const tables = TableStore.of(c);
    const targets = [...numbers].map(([name, number]) => ({
      name,
      ...tables.versionOf(name, number),
    }));
    function* check(): WaitingWork {
      for (const target of targets) {
        yield* checkedFooter(services.tableFolder, target.name, target, !isInTransaction);
      }
      if (isInTransaction) return;
      // A rollback must not wait until its version is resident.
      const files = targets.map(({ name, id, bytes, state }) => ({
        name,
        id,
        bytes,
        willBeServed: state === "staged",
      }));
      yield* resultOf(askManager(services, "publish", files, false));
    }
    return checkInTimeSlices(c, check());
  },

  run(c: CommandContext): void {
    const tables = TableStore.of(c);
    const changes = [...parseSwitch(c)].map(([name, number]) => {
      const before = tables.requireManifest(name);
      const switched = switchedTo(before, versionOf(before, name, number).number);
      // Only a staged version adds to those that count.
      const isStaged = versionOf(before, name, number).state === "staged";
      return { name, before, next: isStaged ? trimmed(switched, keptCount(c, before)) : switched };
    });
    if (!c.hasLogSpace(changes.reduce((sum, { next }) => sum + logBytesOf(next), 0))) return;
    for (const [i, { name, before, next }] of changes.entries()) {
      if (!writeManifest(c, name, next)) return;
      noteChange(c, 1 + 2 * i);
      const verb = next.served < before.served ? "rolled back" : "switched";
      if (next.served !== before.served) logChange(c, name, `${verb} to version ${next.served}`);
    }
    updateAndReply(c, (reply) => reply.ok());
  },
};

/** TABLE.DROP name [VERSION number] */
export const DROP: Change = {
  prepare: (c: CommandContext): boolean => c.argCount === 2 || areSettled(c, [nameAt(c, 1)]),

  run(c: CommandContext): void {
    const name = nameAt(c, 1);
    if (c.argCount === 2) return dropTable(c, name);
    if (c.argCount !== 4 || !c.argIs(2, "VERSION")) throw TableError.of(SYNTAX);
    const before = TableStore.of(c).requireManifest(name);
    const version = versionOf(before, name, numberAt(c, 3));
    if (version.state === "served") {
      throw new TableError(
        `version ${version.number} of the table '${name}' is served: switch to another first`,
      );
    }
    if (!writeManifest(c, name, without(before, [version]))) return;
    noteChange(c, 1);
    logChange(c, name, `dropped version ${version.number}`);
    updateAndReply(c, (reply) => reply.integer(1));
  },
};

function dropTable(c: CommandContext, name: string): void {
  const tables = TableStore.of(c);
  const existed = tables.copyOf(manifestKey(name), 0) !== null;
  const before = tables.readableManifestOf(name);
  if (!writeManifest(c, name, null)) return;
  removeErasedIds(c, name);
  if (existed) noteChange(c, 1);
  if (existed) logChange(c, name, "dropped");
  const mayHaveStrings = before === null || !hasFiles(before);
  const swept = mayHaveStrings
    ? askManager(c.services, "sweep", c.session.databaseNumber, name)
    : undefined;
  updateAndReply(c, (reply) => reply.integer(existed ? 1 : 0), swept);
}
