// Repeats a failed read of a table while it could find something else. In a cluster, a node that cannot
// answer leaves the read to the table's primary, and that waits for the files that it lacks.
import { slotOf } from "../../bytes/slots.ts";
import { NODE_PRIMARY } from "../../process/shared_cluster_state.ts";
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { hasFiles, type Manifest, requireManifest } from "../../table_format/manifest.ts";
import { TableError, UnreadableFile } from "../../table_format/table_error.ts";
import { movedAwayError } from "../cluster/slot_owner.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import type { ArgumentCopy } from "../rows/argument_copy.ts";
import { reportDamage } from "./damage_reports.ts";
import { settleTable, unsettledTable } from "./table_settling.ts";
import { TableStore } from "./table_store.ts";

/** Makes a read start again. */
export const OUTDATED: TableError = new TableError("the table has changed during the read");

/** The parts of a call that stay valid while it yields. Its first argument is the table's name. */
export interface ReadCall
  extends Pick<CommandContext, "store" | "services" | "session" | "nowMs" | "isInTransaction"> {
  /** It is replaced after SWAPDB. */
  tables: TableStore;
  readonly name: string;
  readonly args: ArgumentCopy;
}

/** `attempt` may throw a `TableError`. */
export function* readInAttempts<Call extends ReadCall>(
  call: Call,
  attempt: (call: Call, manifest: Manifest) => WaitingWork<Finish>,
): WaitingWork<Finish> {
  const { store, services, session, name, nowMs } = call;
  let lastFailure: string | null = null;
  while (true) {
    let manifest: Manifest | null = null;
    let error: TableError;
    try {
      manifest = requireManifest(call.tables.manifestOf(name), name);
      if (hasFiles(manifest)) return yield* attempt(call, manifest);
      error = unsettledTable(name);
    } catch (thrown) {
      error = TableError.from(thrown);
      if (error.code !== "ERR") return refusal(error);
    }
    if (call.isInTransaction) return refusal(finalError(call, error));
    const { database } = call.tables;
    const failure = `${database} ${manifest?.format} ${manifest?.versions.map(({ id }) => id)}`;
    if (error !== OUTDATED) {
      const isDamaged = error instanceof UnreadableFile && !error.isMissing;
      if (isDamaged && services.cluster !== null) {
        yield* reportDamage(services, error as UnreadableFile, true);
      }
      const forwarded = forwardedRead(call);
      if (forwarded !== null) return yield* resultOf(forwarded);
      if (failure === lastFailure) return refusal(finalError(call, error));
      lastFailure = failure;
    }
    if (error.code !== "ERR" || error instanceof UnreadableFile && services.cluster !== null) {
      const timeout = yield* resultOf(settleTable(call, name).catch(TableError.from));
      if (timeout) return refusal(timeout);
    }
    call.tables = new TableStore(
      store,
      services.settings.databaseAt(session.databaseNumber),
      nowMs,
    );
  }
}

/** Returns null if this node answers: as the table's primary, or for a client that caches its replies. */
function forwardedRead(call: ReadCall): Promise<Finish> | null {
  const { services, session, args } = call;
  if (services.cluster === null) return null;
  const slot = slotOf(args.at(1));
  const redirection = movedAwayError(call, slot);
  if (session.isNode === true || session.tracking !== null) {
    return redirection === null ? null : Promise.resolve(refusal(TableError.of(redirection)));
  }
  // A replica may also lag behind a load.
  if (redirection === null && services.cluster.role === NODE_PRIMARY) return null;
  const words = Array.from({ length: args.count }, (_, i) => args.at(i));
  return services.shardGroups!.forwardRead(call, slot, words);
}

/** A cluster's clients repeat a read whose file may yet arrive. */
function finalError({ services }: ReadCall, error: TableError): TableError {
  const mayArrive = services.cluster !== null && error instanceof UnreadableFile && error.isMissing;
  return mayArrive ? new TableError(error.message, "TRYAGAIN") : error;
}

function refusal({ reply: text }: TableError): Finish {
  return (reply) => reply.error(text);
}
