// The state of a cluster node that its threads share: role, mandate, replication progress and
// topology.
//
// The cluster thread writes it and the workers read it, except for the workers' requests.

import type { SlotRange } from "../bytes/slots.ts";
import { loadFloat, readSequenced, storeFloat, writeSequenced } from "../runtime/seqlock.ts";
import { SharedText } from "../runtime/shared_text.ts";
import { FIRST_FORMAT_LEVEL } from "./format_levels.ts";
import { SLOT_ROUTES_BYTES, SlotRoutes } from "./slot_routes.ts";
import { UNCOMMITTED_KEYS_BYTES, UncommittedKeys } from "./uncommitted_keys.ts";

export const NODE_LOADING = 0;
export const NODE_REPLICA = 1;
export const NODE_PRIMARY = 2;

/** The health of a primary's replication log. */
export const LOG_OK = 0;
/** Writes that add data are rejected. */
export const LOG_NEARLY_FULL = 1;
/** All writes are rejected, and so are reads at ALL and STRONG. */
export const LOG_FULL = 2;
/** Only reads at ONE are served. */
export const LOG_UNAVAILABLE = 3;

const ROLE = 0;
const TEXT_VERSION = 1;
const TEXT_LENGTH = 2;
const CLOCK_ASKED = 3;
const CLOCK_ANSWERED = 4;
const PAUSED = 5;
const LOG_STATE = 6;
const REDIRECTS_WRITES = 7;
// Indexes in the Float64Array.
const MANDATE_ENDS_AT = 4;
const EXPIRY_BOUND = 5;
const CLOCK = 6;
const LAST_USER_CHANGE = 7;
// Indexes in the Int32Array. Ring positions wrap as int32.
const EVERYWHERE = 16;
const IS_EVERYWHERE_WANTED = 17;
const PROGRESS = 18;
const WAITING_REPLIES = 19;
const REPLIES_WANTED = 20;
const CATALOG_VERSION = 21;
const ARE_USERS_CANONICAL = 22;
const BARRIERS = 23;
const BARRIER_PASSES = 24;
/** The format level, counted from the first. */
const FORMAT_STEPS = 25;
const LACKED_FILES = 26;
const REPLICA_COUNT = 31;
const REPLICA_CURSORS = 32;
/** The most replicas whose progress is recorded, and so the most that WAIT can count. */
const REPLICAS_MAX = 32;
const TEXT_AT = 256;
const TEXT_BYTES_MAX = 262_144;
const TEXT_TRIES_MAX = 100;
const FILE_PROBLEM_AT = TEXT_AT + TEXT_BYTES_MAX + SLOT_ROUTES_BYTES + UNCOMMITTED_KEYS_BYTES;
const FILE_PROBLEM_BYTES = 4096;
/** Each character takes at most three bytes. */
const FILE_PROBLEM_LENGTH_MAX = 1024;

export function createClusterMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(FILE_PROBLEM_AT + FILE_PROBLEM_BYTES);
}

/** A node's address for each kind of port that it has. */
export interface PortAddresses {
  readonly plain?: string;
  readonly tls?: string;
  readonly https?: string;
}

/** A member of the group, as reported by INFO and ROLE. */
export interface MemberFacts {
  readonly node: string;
  readonly address: string;
  /** The member's HTTP address, if it has one. */
  readonly http?: string;
  /** The member's address for each kind of port. */
  readonly ports: PortAddresses;
  /** The node is holding its commands, to hand over to a replica. */
  readonly isSwitching?: boolean;
  /** The ID under which the node takes direct commands and batches. */
  readonly inbox: string;
  readonly role: "loading" | "replica" | "primary";
  /** "suspect" also covers a node that sends heartbeats but cannot serve. */
  readonly health: "alive" | "suspect" | "dead";
  /** The sequence in the replication log up to which the member has applied everything. */
  readonly sequence: number;
  /** The epoch of that record. */
  readonly epoch: number;
}

/** A shard group, as reported to clients. */
export interface GroupOfSlots {
  readonly number: number;
  readonly slots: readonly SlotRange[];
  readonly members: readonly MemberFacts[];
  /** While no member leads: the previous primary, which may have stepped down or restarted since. */
  readonly lastPrimary?: MemberFacts | undefined;
}

export interface GroupFacts {
  readonly name: string;
  /** All groups that have slots or nodes, this node's among them. */
  readonly groups: readonly GroupOfSlots[];
  readonly epoch: number;
  /** The members of this node's group, starting with this node. */
  readonly members: readonly MemberFacts[];
  /** Counts of ignored records, and of snapshots loaded instead of replaying the log. */
  readonly skipped: number;
  readonly loads: number;
  /** What keeps this node from working normally, or null. */
  readonly problem: string | null;
  /** The node has had no contact with its log for so long that it is not ready. */
  readonly isDown?: boolean;
  /** Some slots have just lost their primary, or have no known owner yet. */
  readonly isSettling?: boolean;
  /** Absent until NATS has been checked. */
  readonly durability?: Durability;
}

/** Whether NATS is set up so that acknowledged writes survive the loss of a machine. */
export interface Durability {
  /** The oldest version among the servers that have answered. */
  readonly natsVersion: string;
  /** The number of copies in JetStream that are reachable and up to date. */
  readonly copies: number;
  /** The requirements that are not met. */
  readonly risks: readonly string[];
}

/** The facts of a node that has not connected to NATS yet. */
export const STARTING_FACTS: GroupFacts = {
  name: "",
  groups: [],
  epoch: 0,
  members: [{
    node: "",
    inbox: "",
    address: "",
    ports: { plain: "", tls: "", https: "" },
    role: "loading",
    health: "alive",
    sequence: 0,
    epoch: 0,
  }],
  skipped: 0,
  loads: 0,
  problem: "not connected to JetStream yet",
};

/** The part of the WAL's ring that workers use through `SharedClusterState`. */
export interface RingEnd {
  readonly tail: number;
  /** Appends an empty record, so that the next reply waits for a new commit. */
  mark(): void;
  /** Wakes the cluster thread. */
  wake(): void;
  isSynced(cursor: number): boolean;
}

/** Whether the member is alive and reports itself as the primary. */
export function isLeading({ role, health }: MemberFacts): boolean {
  return role === "primary" && health === "alive";
}

export function hostAndPort(address: string): [host: string, port: string] {
  const at = address.lastIndexOf(":");
  return [address.slice(0, at).replace(/^\[(.*)\]$/, "$1"), address.slice(at + 1)];
}

export class SharedClusterState {
  readonly #words: Int32Array;
  readonly #numbers: Float64Array;
  readonly #text: Uint8Array;
  readonly #fileProblem: SharedText;
  readonly slots: SlotRoutes;
  /** The keys with uncommitted writes, or null if the constructor got no `ring`. */
  readonly uncommittedKeys: UncommittedKeys | null;
  #factsVersion = -1;
  #facts: GroupFacts | null = null;

  /** Workers pass `ring`, which their commands need. */
  constructor(memory: SharedArrayBuffer, readonly ring: RingEnd | null = null) {
    this.#words = new Int32Array(memory, 0, TEXT_AT / 4);
    this.#numbers = new Float64Array(memory, 0, TEXT_AT / 8);
    this.#text = new Uint8Array(memory, TEXT_AT, TEXT_BYTES_MAX);
    this.#fileProblem = new SharedText(memory, FILE_PROBLEM_AT, FILE_PROBLEM_BYTES);
    this.slots = new SlotRoutes(memory, TEXT_AT + TEXT_BYTES_MAX);
    const keysAt = TEXT_AT + TEXT_BYTES_MAX + SLOT_ROUTES_BYTES;
    this.uncommittedKeys = ring && new UncommittedKeys(memory, keysAt, ring);
  }

  get role(): number {
    return Atomics.load(this.#words, ROLE);
  }
  set role(role: number) {
    if (Atomics.exchange(this.#words, ROLE, role) !== role) this.slots.noteChange();
  }

  /** Whether reads and writes are being rejected, so that no reply depends on a key. */
  get isPaused(): boolean {
    return Atomics.load(this.#words, PAUSED) !== 0;
  }
  set isPaused(isPaused: boolean) {
    Atomics.store(this.#words, PAUSED, isPaused ? 1 : 0);
  }

  /**
   * The health of the replication log: one of `LOG_*`, and always LOG_OK on a replica.
   * `facts.problem` describes any other state.
   */
  get logState(): number {
    return Atomics.load(this.#words, LOG_STATE);
  }
  set logState(state: number) {
    Atomics.store(this.#words, LOG_STATE, state);
  }

  /** Whether a replica of the only shard group answers writes with MOVED instead of READONLY. */
  get redirectsWrites(): boolean {
    return Atomics.load(this.#words, REDIRECTS_WRITES) !== 0;
  }
  set redirectsWrites(redirects: boolean) {
    Atomics.store(this.#words, REDIRECTS_WRITES, redirects ? 1 : 0);
  }

  /** Whether a worker has rewritten the configured users in canonical form. */
  get areUsersCanonical(): boolean {
    return Atomics.load(this.#words, ARE_USERS_CANONICAL) !== 0;
  }
  set areUsersCanonical(areCanonical: boolean) {
    Atomics.store(this.#words, ARE_USERS_CANONICAL, areCanonical ? 1 : 0);
  }

  /** The shard group's format level. See `format_levels.ts`. */
  get formatLevel(): number {
    return FIRST_FORMAT_LEVEL + Atomics.load(this.#words, FORMAT_STEPS);
  }
  set formatLevel(level: number) {
    Atomics.store(this.#words, FORMAT_STEPS, level - FIRST_FORMAT_LEVEL);
  }

  /** A digest of the last ACL SETUSER that a node has sent to this one. */
  get lastUserChange(): number {
    return loadFloat(this.#numbers, LAST_USER_CHANGE);
  }
  set lastUserChange(digest: number) {
    storeFloat(this.#numbers, LAST_USER_CHANGE, digest);
  }

  /** The served files of tables of which this node has no intact copy. */
  get lackedFileCount(): number {
    return Atomics.load(this.#words, LACKED_FILES);
  }

  /** Why this node cannot get one of them, or null. */
  get fileProblem(): string | null {
    return this.#fileProblem.read().text || null;
  }

  /** The first worker reports both. */
  noteLackedFiles(count: number, problem: string | null): void {
    Atomics.store(this.#words, LACKED_FILES, count);
    this.#fileProblem.change(() => problem?.slice(0, FILE_PROBLEM_LENGTH_MAX) ?? "");
  }

  get catalogVersion(): number {
    return Atomics.load(this.#words, CATALOG_VERSION);
  }

  /**
   * Records a change to users or loaded scripts. On a primary, the command's reply then waits for
   * the commit.
   */
  noteCatalogChange(): void {
    Atomics.add(this.#words, CATALOG_VERSION, 1);
    if (this.role !== NODE_PRIMARY) return;
    this.ring?.mark();
    this.uncommittedKeys?.publishAll();
  }

  /** The number of replies that have started to wait since the last batch was sent. */
  get waitingReplies(): number {
    return Atomics.load(this.#words, WAITING_REPLIES);
  }

  takeWaitingReplies(): number {
    return Atomics.exchange(this.#words, WAITING_REPLIES, 0);
  }

  noteWaitingReply(): void {
    const words = this.#words, count = Atomics.add(words, WAITING_REPLIES, 1) + 1;
    if (count === Atomics.load(words, REPLIES_WANTED)) Atomics.notify(words, WAITING_REPLIES);
  }

  /** Resolves once `waitingReplies` reaches `count`, or after the timeout. */
  async awaitWaitingReplies(count: number, timeoutMs: number): Promise<void> {
    if (timeoutMs <= 0) return;
    Atomics.store(this.#words, REPLIES_WANTED, count);
    for (let seen = this.waitingReplies; seen < count; seen = this.waitingReplies) {
      const { async, value } = Atomics.waitAsync(this.#words, WAITING_REPLIES, seen, timeoutMs);
      if (async) return void await value;
    }
  }

  /** The end of the mandate, by the cluster thread's monotonic clock. */
  get mandateEndsAtMs(): number {
    return loadFloat(this.#numbers, MANDATE_ENDS_AT);
  }
  set mandateEndsAtMs(ms: number) {
    storeFloat(this.#numbers, MANDATE_ENDS_AT, ms);
  }

  /**
   * Keys that expire after this time stay in memory, because a change in flight may still treat
   * them as live.
   */
  get expiryBoundMs(): number {
    return loadFloat(this.#numbers, EXPIRY_BOUND);
  }
  set expiryBoundMs(ms: number) {
    storeFloat(this.#numbers, EXPIRY_BOUND, ms);
  }

  /** Answers pending `askClock()` requests. The cluster thread calls it frequently. */
  showClock(nowMs: number): void {
    const asked = Atomics.load(this.#words, CLOCK_ASKED);
    if (asked === Atomics.load(this.#words, CLOCK_ANSWERED)) return;
    this.#numbers[CLOCK] = nowMs;
    Atomics.store(this.#words, CLOCK_ANSWERED, asked);
  }

  askClock(): number {
    return Atomics.add(this.#words, CLOCK_ASKED, 1) + 1;
  }

  /** Returns the cluster thread's clock from after request `asked`, or null if not yet answered. */
  clockAfter(asked: number): number | null {
    const isAnswered = ((Atomics.load(this.#words, CLOCK_ANSWERED) - asked) | 0) >= 0;
    return isAnswered ? this.#numbers[CLOCK]! : null;
  }

  /** The ring position up to which all replicas have applied everything. */
  get everywhere(): number {
    return Atomics.load(this.#words, EVERYWHERE);
  }
  set everywhere(cursor: number) {
    Atomics.store(this.#words, EVERYWHERE, cursor);
  }

  /**
   * Asks the cluster thread to query the replicas' progress. Workers call it when a reply waits for
   * all replicas.
   */
  requestReplicaProgress(): void {
    Atomics.store(this.#words, IS_EVERYWHERE_WANTED, 1);
  }

  /** Sets the ring cursor up to which each live replica has applied this primary's changes. */
  setReplicaCursors(cursors: readonly number[]): void {
    const known = cursors.slice(0, REPLICAS_MAX);
    known.forEach((cursor, i) => Atomics.store(this.#words, REPLICA_CURSORS + i, cursor));
    Atomics.store(this.#words, REPLICA_COUNT, known.length);
  }

  /** The number of replicas that have applied the ring up to `cursor`. */
  replicasAt(cursor: number): number {
    let count = 0;
    for (let i = Atomics.load(this.#words, REPLICA_COUNT) - 1; i >= 0; i--) {
      if (((Atomics.load(this.#words, REPLICA_CURSORS + i) - cursor) | 0) >= 0) count++;
    }
    return count;
  }

  get isEverywhereWanted(): boolean {
    return Atomics.load(this.#words, IS_EVERYWHERE_WANTED) !== 0;
  }

  /** Whether a reply has waited for the replicas since the last call. */
  takeEverywhereWanted(): boolean {
    return Atomics.exchange(this.#words, IS_EVERYWHERE_WANTED, 0) !== 0;
  }

  /** Resolves to true once each worker has finished its running commands and sent due replies. */
  async awaitWorkers(workerCount: number, timeoutMs: number): Promise<boolean> {
    const words = this.#words, endMs = performance.now() + timeoutMs;
    const wanted = (Atomics.add(words, BARRIERS, 1) + 1) * workerCount;
    this.slots.noteChange();
    for (let passes: number; (passes = Atomics.load(words, BARRIER_PASSES)) < wanted;) {
      const leftMs = endMs - performance.now();
      if (leftMs <= 0) return false;
      await Atomics.waitAsync(words, BARRIER_PASSES, passes, leftMs).value;
    }
    return true;
  }

  /**
   * The number of calls of `awaitWorkers()`. Each worker acknowledges every call with
   * `passBarriers()`.
   */
  get barriers(): number {
    return Atomics.load(this.#words, BARRIERS);
  }

  passBarriers(count: number): void {
    Atomics.add(this.#words, BARRIER_PASSES, count);
    Atomics.notify(this.#words, BARRIER_PASSES);
  }

  /** Changes whenever held replies should be rechecked. */
  get progress(): number {
    return Atomics.load(this.#words, PROGRESS);
  }

  notifyProgress(): void {
    Atomics.add(this.#words, PROGRESS, 1);
    Atomics.notify(this.#words, PROGRESS);
  }

  /** Resolves once `progress` differs from `seen`, or after the timeout. */
  async progressed(seen: number, timeoutMs: number): Promise<void> {
    await Atomics.waitAsync(this.#words, PROGRESS, seen, timeoutMs).value;
  }

  get facts(): GroupFacts | null {
    const words = this.#words;
    if (Atomics.load(words, TEXT_VERSION) === this.#factsVersion) return this.#facts;
    const copy = () => this.#text.slice(0, words[TEXT_LENGTH]);
    const read = readSequenced(words, TEXT_VERSION, TEXT_TRIES_MAX, copy);
    if (read === null) return this.#facts;
    this.#facts = read.value.length === 0 ? null : JSON.parse(new TextDecoder().decode(read.value));
    this.#factsVersion = read.sequence;
    return this.#facts;
  }

  /** Returns the known nodes of a shard group. */
  membersOf(group: number): readonly MemberFacts[] {
    return this.facts?.groups.find(({ number }) => number === group)?.members ?? [];
  }

  setFacts(facts: GroupFacts): void {
    const bytes = new TextEncoder().encode(JSON.stringify(facts));
    if (bytes.length > TEXT_BYTES_MAX) return;
    writeSequenced(this.#words, TEXT_VERSION, () => {
      this.#text.set(bytes);
      this.#words[TEXT_LENGTH] = bytes.length;
    });
  }
}
