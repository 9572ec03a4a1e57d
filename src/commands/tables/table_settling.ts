// Lets a command wait for a table that is being converted from strings, or whose files are being downloaded.
import { sleep } from "../../runtime/sleep.ts";
import type { Session } from "../../session.ts";
import { fileNameOf } from "../../table_format/file_format.ts";
import { hasFiles, type Manifest } from "../../table_format/manifest.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { CommandContext } from "../context/context.ts";
import type { Services } from "../services.ts";
import { askManagerOnce } from "./manager_requests.ts";
import { TableStore } from "./table_store.ts";

/** A cluster's clients repeat a command, and a node that has forwarded it waits for five seconds. */
const CLUSTER_WAIT_MS = 3000;

type Client = Pick<CommandContext, "services" | "session">;

/** The outcome of a wait, for the second run of its command. */
const outcomes = new WeakMap<Session, TableError | null>();

/** Returns the error for a table that cannot be used yet. */
export function unsettledTable(name: string): TableError {
  return new TableError(`the table '${name}' is being converted or downloaded`, "TRYAGAIN");
}

/** Whether a command on this table should wait. */
export function isUnsettled(services: Services, name: string, manifest: Manifest): boolean {
  if (!hasFiles(manifest)) return true;
  return services.cluster !== null && manifest.versions.some(({ id }) => {
    try {
      services.tableFolder.open(fileNameOf(name, id))[Symbol.dispose]();
      return false;
    } catch (error) {
      TableError.from(error);
      return true;
    }
  });
}

/** Rejects with a `TableError`. A file may still be unreadable afterwards, if no intact copy exists. */
export function settleTable({ services, session }: Client, name: string): Promise<void> {
  const settled = askManagerOnce(services, "settle", session.databaseNumber, name);
  if (services.cluster === null) return settled;
  const timeout = sleep(CLUSTER_WAIT_MS).then(() => Promise.reject(unsettledTable(name)));
  return Promise.race([settled, timeout]);
}

/** For `prepare()`. Returns false if the command waits, and then runs again. */
export function areSettled(c: CommandContext, names: readonly string[]): boolean {
  const { services, session, isInTransaction } = c;
  const outcome = outcomes.get(session);
  outcomes.delete(session);
  if (outcome) throw outcome;
  const tables = TableStore.of(c);
  const waiting = names.filter((name) => {
    const manifest = tables.manifestOf(name);
    // A file that no node has must not keep a load from replacing it.
    const mayLackFile = outcome === null && manifest !== null && hasFiles(manifest);
    return manifest !== null && !mayLackFile && isUnsettled(services, name, manifest);
  });
  if (waiting.length === 0) return true;
  if (isInTransaction) throw unsettledTable(waiting[0]);
  const settled = Promise.all(waiting.map((name) => settleTable({ services, session }, name)));
  c.parkBefore(
    settled.then(() => null, TableError.from).then((it) => void outcomes.set(session, it)),
  );
  return false;
}
