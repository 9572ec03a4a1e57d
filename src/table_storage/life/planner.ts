// Decides what happens next to the files of tables. It changes nothing, and reads no clock.
//
// A file stays on a server's disk for one of these reasons, and is otherwise deleted:
//
// 1. A version names it.
// 2. It has a pin:
//    - A load, a rewrite, a download or a conversion is writing it.
//    - A primary has offered it, so its manifest may be on its way.
//    - It is finished, and a backup may need it for its point in time.
//    - It is new, so the last scan of the manifests may have missed its version.
// 3. A manifest with its table's name cannot be read.
// 4. The last scan of the manifests was incomplete.
// 5. It is finished, and a crash could still bring back a manifest that names it. Its deletion waits for
//    the WAL's sync. In a cluster, JetStream keeps it that long instead.
//
// Its copy in JetStream stays for the same reasons, and until the primary has deleted its own.
import { ERASURE_LOG_BYTES_MAX } from "../../table_format/erasure_log.ts";
import type { ActionKind } from "./attempt.ts";
import type { FileRecord, Pin } from "./file_record.ts";
import type { Action, Facts, FileAction, Scan } from "./plan_facts.ts";
import { planResidence } from "./residence_plan.ts";

/** From this length of a table's erasure log on, its rewrites neither wait nor rest. */
const URGENT_LOG_BYTES = ERASURE_LOG_BYTES_MAX / 2;
/** A replica leaves an upload to its primary for this long. */
const REPLICA_DELAY_MS = 10_000;
/** A node with an intact copy is given this long to upload it, and the time for its length. */
const PATIENCE_MS = 40_000;
const UPLOAD_BYTES_PER_MS = 20_000;

const PIN_TEXTS: Readonly<Record<Pin["reason"], string>> = {
  load: "a load is writing it",
  rewrite: "a rewrite is writing it",
  download: "it is being downloaded",
  conversion: "a conversion is writing it",
  offer: "its version is about to arrive",
  backup: "a running backup may need it",
  new: "it has just appeared",
};

/** Returns the actions that are due. Those of one kind are in their order. */
export function plan(facts: Facts): Action[] {
  const actions = planResidence(facts);
  const named = facts.files.filter(({ uses }) => uses.length > 0);
  if (facts.isCluster) actions.push(...planTransfers(facts));
  return actions.concat(planDeletions(facts), planRewrite(facts, named), planChecks(facts, named));
}

/** Returns why a file stays although no version names it, or null. */
export function reasonToStay(file: FileRecord, scan: Scan): string | null {
  const { unreadableNames } = scan;
  if (file.name === "" ? unreadableNames.size > 0 : unreadableNames.has(file.name)) {
    return "its table's manifest cannot be read";
  }
  const pin = file.pins.find(({ reason }) => reason !== "backup" || file.isFinished);
  if (pin !== undefined) return PIN_TEXTS[pin.reason];
  return scan.isComplete ? null : "the manifests are being read";
}

/** Whether neither JetStream nor a live node of the group has a file. */
export function isLost(file: FileRecord, nowMs: number): boolean {
  return (!file.isFinished || file.copy === "unreadable") && hasNoIntactCopy(file, nowMs);
}

/** Whether JetStream lacks a file that any live node with an intact copy would have uploaded by now. */
function hasNoIntactCopy(file: FileRecord, nowMs: number): boolean {
  const isMissing = file.stored === "absent" || file.stored === "partial";
  return isMissing && nowMs >= file.storedAtMs + patienceMs(file);
}

function patienceMs({ bytes }: FileRecord): number {
  return PATIENCE_MS + bytes / UPLOAD_BYTES_PER_MS;
}

function planDeletions({ files, scan, nowMs }: Facts): Action[] {
  const actions: Action[] = [];
  for (const file of files) {
    if (file.uses.length > 0 || reasonToStay(file, scan) !== null) continue;
    const kind = file.copy === "absent" ? "purge" : "delete";
    const isNeeded = kind === "delete" || scan.isPrimary && file.stored !== "absent";
    if (isNeeded && file.at(kind).isDue(nowMs)) actions.push({ kind, file });
  }
  return actions;
}

function planTransfers(facts: Facts): Action[] {
  const { files, nowMs } = facts;
  const urgent: Action[] = facts.isRested("list") ? [{ kind: "list" }] : [];
  const others: Action[] = [];
  for (const file of files) {
    if (file.uses.length === 0 && file.offer === undefined) continue;
    if (file.at("delete").isRunning || file.at("purge").isRunning) continue;
    const kind = transferOf(file, facts);
    if (kind === null || !file.at(kind).isDue(nowMs)) continue;
    const actions = file.isServed || file.offer !== undefined ? urgent : others;
    const needsSpace = kind === "download" || kind === "repair";
    actions.push(...needsSpace ? ifSpace({ kind, file }, facts) : [{ kind, file }]);
  }
  return urgent.concat(others);
}

function transferOf(
  file: FileRecord,
  { scan: { isPrimary }, nowMs }: Facts,
): "download" | "repair" | "upload" | "purge" | null {
  const { stored } = file;
  if (!file.isFinished) return "download";
  if (stored === "damaged") {
    // A node with an intact copy then uploads that.
    const isInTheWay = isPrimary && file.isBad && file.erasingUse !== undefined;
    return isInTheWay && !file.wasPurged ? "purge" : null;
  }
  if (stored !== "complete" && isPrimary && file.offer?.needsUpload) return "upload";
  if (file.uses.length === 0) return null;
  if (stored === "complete" || stored === "unknown") return file.isBad ? "repair" : null;
  // Chunks without an end are another node's upload.
  if (file.copy === "unreadable" || stored === "partial" && !isPrimary) return null;
  const delayMs = (isPrimary ? 0 : REPLICA_DELAY_MS) + (file.isBad ? patienceMs(file) : 0);
  return nowMs >= file.storedAtMs + delayMs ? "upload" : null;
}

/** A first attempt finds out why it cannot succeed. It is repeated only once the disk has the space. */
function ifSpace(action: FileAction, { measures }: Facts): FileAction[] {
  const { kind, file } = action;
  const { problem, isAwaited } = file.at(kind);
  if (problem === null || isAwaited) return [action];
  if (measures === null) return [{ kind: "measure", file }];
  return file.bytes <= measures.freeDiskBytes ? [action] : [];
}

function planRewrite(facts: Facts, named: readonly FileRecord[]): Action[] {
  const { scan, nowMs, isCluster } = facts;
  if (!scan.isPrimary || !scan.isComplete) return [];
  const isRested = facts.isRested("rewrite");
  const due = named.filter((file) => {
    const use = file.erasingUse;
    if (use === undefined || isCluster && awaitsIntactCopy(file, nowMs)) return false;
    const attempt = file.at("rewrite");
    if (attempt.isRunning) return false;
    if (use.table.erasureLogBytes < URGENT_LOG_BYTES) {
      return attempt.isDue(nowMs) && (isRested || attempt.isAwaited);
    }
    return attempt.problem === null || attempt.isDue(nowMs);
  });
  const actions = due.flatMap((file) =>
    ifSpace({ kind: "rewrite", file, acceptsDamage: !isCluster || file.isBad }, facts)
  );
  return earliest(actions, "rewrite");
}

/** A rewrite's result replaces every node's copy, so it must start from the best one. */
function awaitsIntactCopy(file: FileRecord, nowMs: number): boolean {
  if (!file.isFinished) return true;
  if (!file.isBad) return false;
  if (file.stored !== "damaged") return !hasNoIntactCopy(file, nowMs);
  return !file.wasPurged;
}

/** A check reads a file's footer, and a scrub all its pages. */
function planChecks(facts: Facts, named: readonly FileRecord[]): Action[] {
  const { nowMs } = facts;
  // A node downloads what it lacks. A standalone server reports it.
  const files = facts.isCluster ? named.filter((file) => file.isFinished) : named;
  const due = (kind: "check" | "scrub", among: readonly FileRecord[]): FileAction[] =>
    among.filter((file) => file.at(kind).isDue(nowMs)).map((file) => ({ kind, file }));
  const next = (kind: "check" | "scrub", among: readonly FileRecord[]): FileAction[] =>
    facts.isRested(kind) ? earliest(due(kind, among), kind) : [];
  const awaited = due("check", files.filter((file) => file.at("check").isAwaited));
  const readable = files.filter(({ copy }) => copy === "intact" || copy === "damaged");
  return [...awaited.length > 0 ? awaited : next("check", files), ...next("scrub", readable)];
}

/** Returns the action that has been due for longest, if any. A tie goes to the newer version. */
function earliest(actions: readonly FileAction[], kind: ActionKind): FileAction[] {
  const lead = ({ file: a }: FileAction, { file: b }: FileAction): number =>
    b.at(kind).dueAtMs - a.at(kind).dueAtMs ||
    a.lastUse!.version.number - b.lastUse!.version.number;
  return actions.length === 0
    ? []
    : [actions.reduce((first, it) => lead(it, first) > 0 ? it : first)];
}
