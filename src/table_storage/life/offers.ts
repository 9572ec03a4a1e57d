// Prepares the nodes for files that a manifest is about to name or serve.
//
// Before a manifest names a file, or a slot moves with it, the primary offers it to the nodes that will
// serve it, and repeats the offer until the live ones have it. A node that misses the offer downloads the
// file when it sees the manifest. A standalone server offers its files only to itself.
import { slotMask, type SlotRange } from "../../bytes/slots.ts";
import type { OfferState, VersionFile } from "../../commands/tables/manager_requests.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { FileRecord } from "./file_record.ts";
import type { Group, Node } from "./ports.ts";
import type { Scheduler } from "./scheduler.ts";

/** An offered file stays this long without a manifest. */
const OFFER_MS = 10_000;
/** An offer waits this long for its files before it is answered. */
const ANSWER_MS = 250;
const POLL_MS = 5;
/** A node that sends heartbeats, but has not answered this many offers in a row, is left behind. */
const SILENT_OFFERS_MAX = 5;

let lastMoveProblem: string | null = null;

/** See `FileCalls`. A replica that cannot get a file leaves its reads to the primary. */
export async function publish(
  life: Scheduler,
  files: readonly VersionFile[],
  areNew: boolean,
): Promise<void> {
  const { group, clock } = life.ports;
  // During an import at startup nobody reads yet, and the files are read in afterwards.
  if (group === null && !life.inventory.hasScanned) return;
  if (group === null) return await prepare(life, files.filter((it) => it.willBeServed), 0);
  if (areNew) await prepare(life, files, group.number);
  const silences = new Map<string, number>();
  while (group.isPrimary) {
    const nodes = group.nodesOf(group.number).filter(({ inbox }) =>
      (silences.get(inbox) ?? 0) < SILENT_OFFERS_MAX
    );
    const states = await offerTo(group, nodes, files);
    for (const [i, { inbox }] of nodes.entries()) {
      silences.set(inbox, states[i] === null ? (silences.get(inbox) ?? 0) + 1 : 0);
    }
    if (states.every((state) => state?.isSettled)) return;
    await clock.sleep(POLL_MS);
  }
  throw new TableError("this node is no longer the primary", "TRYAGAIN");
}

/** Makes one offer. Resolves to true if the group's primary has stored the files, and no node still works on one. */
export async function offerSlots(
  life: Scheduler,
  slots: readonly SlotRange[],
  to: number,
): Promise<boolean> {
  const { inventory, ports: { group, log } } = life;
  await life.update();
  const mask = slotMask(slots);
  const files = inventory.tables.filter(({ slot }) => mask[slot] !== 0)
    .flatMap((table) => inventory.filesOf(table))
    .map(({ name, id, bytes, isServed }) => ({ name, id, bytes, willBeServed: isServed }));
  if (!inventory.hasScanned || files.length === 0) return inventory.hasScanned;
  const nodes = group!.nodesOf(to);
  const states = await offerTo(group!, nodes, files);
  const problem = states[nodes.findIndex((node) => node.isPrimary)]?.problem;
  if (problem && problem !== lastMoveProblem) {
    log("warning", `slots cannot move to group ${to} with their tables: ${problem}`);
  }
  lastMoveProblem = problem ?? lastMoveProblem;
  return problem === null && states.every((state) => state?.isSettled);
}

/** See `PeerCalls`. By default, a primary uploads only the files of another group. */
export async function takeOffer(
  life: Scheduler,
  files: readonly VersionFile[],
  group: number,
  needsUpload: boolean = group !== life.ports.group?.number,
): Promise<OfferState> {
  const untilMs = life.ports.clock.nowMs() + OFFER_MS;
  const records = files.map(({ name, id, bytes, willBeServed }) => {
    const file = life.inventory.recordOf(name, id, bytes);
    file.pin({ reason: "offer", untilMs, group, needsUpload, willBeServed });
    return file;
  });
  life.plan();
  const isBusy = (file: FileRecord): boolean =>
    life.isPlanned(file, "delete", "purge", "download", "measure", "read in") ||
    needsUpload && life.isPlanned(file, "upload");
  if (!await life.until(() => !records.some(isBusy), ANSWER_MS)) {
    return { isSettled: false, problem: null };
  }
  for (const { offer, memory, fileName } of records) {
    // The reads that need the file report a failure.
    if (offer?.willBeServed && memory === "none") {
      await life.ports.memory.shareIndex(fileName).catch(TableError.from);
    }
  }
  const problems = records.map((file) =>
    needsUpload && file.stored !== "complete" && file.at("upload").problem || file.downloadProblem
  );
  return { isSettled: true, problem: problems.find((it) => it !== null) ?? null };
}

/** Repeats the offer of new files to this server until it has stored them. */
async function prepare(
  life: Scheduler,
  files: readonly VersionFile[],
  group: number,
): Promise<void> {
  let state: OfferState;
  do {
    state = await takeOffer(life, files, group, true);
  } while (!state.isSettled && life.ports.group?.isPrimary !== false);
  if (state.problem !== null) throw new TableError(state.problem);
}

function offerTo(
  group: Group,
  nodes: readonly Node[],
  files: readonly VersionFile[],
): Promise<(OfferState | null)[]> {
  return Promise.all(
    nodes.map((node) => group.ask(node, "takeOffer", files, group.number).catch(() => null)),
  );
}
