// The files of tables in a cluster. JetStream has each once, and every node of the group has a copy.
//
// Before a manifest names a file, or a slot moves with it, the primary offers it to the nodes that will
// serve it, and repeats the offer until the live ones have it. A node that misses the offer downloads the
// file when it sees the manifest.
import { slotOf } from "../../../bytes/slots.ts";
import type { OfferState, VersionFile } from "../../../commands/tables/manager_requests.ts";
import { askPeer, type Peer } from "../../../commands/tables/peer_requests.ts";
import { sleep } from "../../../runtime/sleep.ts";
import { fileNameOf, parseFileName } from "../../../tables/file_format.ts";
import { hasFiles } from "../../../tables/manifest.ts";
import { TableError } from "../../../tables/table_error.ts";
import type { FoundTables, WatchedTable } from "../manifest_scan.ts";
import type { TableHost } from "../table_host.ts";
import { Downloads } from "./downloads.ts";
import { isPrimary } from "./storage_requests.ts";
import { shortageText, Uploads } from "./uploads.ts";

/** An offer waits this long for its files before it is answered. */
const ANSWER_MS = 250;
const POLL_MS = 5;
/** A later offer does the work again, which keeps a version resident that is not served yet. */
const RESULT_MS = 5000;
/** A node that sends heartbeats, but has not answered this many offers in a row, is left behind. */
const SILENT_OFFERS_MAX = 5;

interface LiveNode extends Peer {
  readonly address: string;
  readonly isPrimary: boolean;
}

export class GroupFiles {
  readonly downloads: Downloads;
  readonly #uploads: Uploads;
  readonly #host: TableHost;
  /** The work on offered files, by their JSON. */
  readonly #preparations = new Map<string, Promise<string | null>>();
  /** The terms in which the unfinished files of loads were created, by their names. */
  readonly #terms = new Map<string, string>();
  #lastMoveProblem: string | null = null;

  constructor(host: TableHost) {
    this.#host = host;
    this.downloads = new Downloads(host);
    this.#uploads = new Uploads(host);
    host.folder.onDeleted((fileName) => this.#terms.delete(fileName));
  }

  /** Takes all tables, every second and after each change. */
  follow({ tables, arriving, isComplete }: FoundTables): void {
    const files = [...tables, ...arriving].flatMap(filesOf);
    this.downloads.follow(files);
    this.#uploads.follow(isComplete ? files : null);
  }

  /** Like `ManagerCalls.checkSpace()`, for JetStream and the other live nodes. */
  async checkSpace(bytes: number, droppableBytes: number): Promise<number> {
    const { services } = this.#host.engine;
    const roomBytes = await this.#uploads.room();
    if (bytes > roomBytes + droppableBytes) {
      throw new TableError(
        `the version does not fit in JetStream: ${shortageText(bytes, roomBytes)}. Load fewer ` +
          "--columns, discard a version with mayfly table drop --version, or raise that limit",
      );
    }
    const replicas = this.#liveNodes(services.cluster!.slots.ownGroup).filter((it) =>
      !it.isPrimary
    );
    const spares = await Promise.all(
      replicas.map((node) =>
        askPeer(services, node, "checkSpace", bytes, droppableBytes).catch((error) => {
          throw new TableError(`on ${node.address}, ${TableError.from(error).message}`);
        })
      ),
    );
    return Math.min(roomBytes - bytes, ...spares.map((it) => it ?? Infinity));
  }

  /** Notes that a load begins to write a file. */
  noteCreated(fileName: string): void {
    this.#terms.set(fileName, this.#termOf(fileName));
  }

  /** See `ManagerCalls`. */
  isLost(fileName: string): boolean {
    return !this.#host.files.has(fileName) && this.#terms.get(fileName) !== this.#termOf(fileName);
  }

  /** See `ManagerCalls`. A replica that cannot get a file leaves its reads to the primary. */
  async publish(files: readonly VersionFile[], areNew: boolean): Promise<void> {
    const { services } = this.#host.engine;
    const { ownGroup } = services.cluster!.slots;
    for (const file of areNew ? files : []) await this.#uploads.store(file);
    const silences = new Map<string, number>();
    while (isPrimary(services)) {
      const nodes = this.#liveNodes(ownGroup).filter(({ inbox }) =>
        (silences.get(inbox) ?? 0) < SILENT_OFFERS_MAX
      );
      const states = await this.#offerTo(nodes, files);
      for (const [i, { inbox }] of nodes.entries()) {
        silences.set(inbox, states[i] === null ? (silences.get(inbox) ?? 0) + 1 : 0);
      }
      if (states.every((state) => state?.isSettled)) return;
      await sleep(POLL_MS);
    }
    throw new TableError("this node is no longer the primary", "TRYAGAIN");
  }

  /** Makes one offer. Resolves to true if the group's primary has stored the files, and no node still works on one. */
  async offerToGroup(files: readonly VersionFile[], group: number): Promise<boolean> {
    if (files.length === 0) return true;
    const nodes = this.#liveNodes(group);
    const states = await this.#offerTo(nodes, files);
    const problem = states[nodes.findIndex((node) => node.isPrimary)]?.problem;
    if (problem && problem !== this.#lastMoveProblem) {
      this.#host.engine.services.log(
        "warning",
        `slots cannot move to group ${group} with their tables: ${problem}`,
      );
    }
    this.#lastMoveProblem = problem ?? this.#lastMoveProblem;
    return problem === null && states.every((state) => state?.isSettled);
  }

  /** See `PeerCalls`. */
  async takeOffer(files: readonly VersionFile[], group: number): Promise<OfferState> {
    this.downloads.offer(files, group);
    const problems = Promise.all(files.map((file) => this.#preparationOf(file, group)));
    const found = await Promise.race([problems, sleep(ANSWER_MS)]);
    if (found === undefined) return { isSettled: false, problem: null };
    return { isSettled: true, problem: found.find((it) => it !== null) ?? null };
  }

  /** Resolves once a file is no longer being downloaded. */
  async settle(file: VersionFile): Promise<void> {
    while (this.downloads.isPending(file)) await sleep(POLL_MS);
  }

  #preparationOf(file: VersionFile, group: number): Promise<string | null> {
    const key = JSON.stringify([file, group]);
    const forget = (): void => void setTimeout(() => this.#preparations.delete(key), RESULT_MS);
    return this.#preparations.getOrInsertComputed(
      key,
      () => this.#prepare(file, group).finally(forget),
    );
  }

  /** Resolves to null, or to the reason why this node cannot serve the file. */
  async #prepare(file: VersionFile, group: number): Promise<string | null> {
    const { services } = this.#host.engine;
    await this.settle(file);
    const problem = this.downloads.problemOf(file);
    if (problem !== null) return problem;
    try {
      if (group !== services.cluster!.slots.ownGroup && isPrimary(services)) {
        await this.#uploads.store(file);
      }
    } catch (error) {
      return TableError.from(error).message;
    }
    if (file.willBeServed) await this.#host.readIn(fileNameOf(file.name, file.id));
    return null;
  }

  #offerTo(
    nodes: readonly LiveNode[],
    files: readonly VersionFile[],
  ): Promise<(OfferState | null)[]> {
    const { services } = this.#host.engine;
    const { ownGroup } = services.cluster!.slots;
    return Promise.all(
      nodes.map((node) => askPeer(services, node, "takeOffer", files, ownGroup).catch(() => null)),
    );
  }

  #liveNodes(group: number): LiveNode[] {
    return this.#host.engine.services.cluster!.membersOf(group)
      .filter(({ health, role }) => health === "alive" && role !== "loading")
      .map(({ inbox, address, role }) => ({
        group,
        inbox,
        address,
        isPrimary: role === "primary",
      }));
  }

  #termOf(fileName: string): string {
    const { name } = parseFileName(fileName)!;
    const { facts, slots } = this.#host.engine.services.cluster!;
    return `${facts?.epoch} ${slots.tenureOf(slotOf(new TextEncoder().encode(name)))}`;
  }
}

export function filesOf({ name, manifest }: WatchedTable): VersionFile[] {
  const versions = hasFiles(manifest) ? manifest.versions : [];
  return versions.map(({ id, bytes, state }) => ({
    name,
    id,
    bytes,
    willBeServed: state === "served",
  }));
}
