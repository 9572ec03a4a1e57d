// A simulated shard group on a simulated replication log. A node's data is modelled as a list of
// numbered changes.
//
// The nodes run the real `GroupMember`, and only the ring and the store are simulated. Any two
// nodes that have committed the same record must hold the same data.
import assert from "node:assert/strict";
import {
  type Batch,
  BATCH_HEADER_BYTES,
  type CommittedRecord,
  decodeBatch,
  encodeEmpty,
  isSameEpoch,
  NO_RECORD,
  writeBatchHeader,
} from "../../../src/cluster/replication/batch.ts";
import { GroupMember } from "../../../src/cluster/replication/group_member.ts";
import type { Renewal, StateActions } from "../../../src/cluster/replication/member_actions.ts";
import { beginsHistory, compareProgress } from "../../../src/cluster/replication/log_history.ts";
import { LogDriver } from "../../../src/cluster/replication/log_driver.ts";
import { Membership } from "../../../src/cluster/replication/membership.ts";
import { HEARTBEAT_MS, MANDATE_MS } from "../../../src/limits.ts";
import { FRAME_RECORDS } from "../../../src/wal/files/frame.ts";
import { SimulatedGroupLog, type SimulatedLogLink } from "./simulated_group_log.ts";
import { SimulatedTime } from "./simulated_time.ts";
import type { Random } from "../store/store_access.ts";
import { RENEW_MS } from "../../../src/cluster/batch_sender.ts";

const GROUP = 1;
const TICK_MS = 100;
const COPY_MS = 300;

interface Snapshot {
  readonly changes: readonly number[];
  /** If null, the loading node keeps its own. */
  readonly records: readonly CommittedRecord[] | null;
}

export class SimulatedGroup {
  readonly time = new SimulatedTime();
  readonly log: SimulatedGroupLog;
  readonly nodes: SimulatedNode[];
  /** Snapshots that every node can load, by name. */
  readonly kept = new Map<string, Snapshot>();
  /** Each node's data from before it joined the cluster, by node number. */
  readonly directories = new Map<number, readonly number[]>();
  /** The changes that were acknowledged to clients, in order. */
  readonly acknowledged: number[] = [];
  /** The data after each committed record. */
  readonly #states = new Map<string, string>();
  /** If false, nodes load only from the log and its latest snapshot. */
  loadsFromPeers = true;
  #changes = 0;
  #wrong: unknown = null;

  constructor(readonly random: Random, count: number) {
    this.log = new SimulatedGroupLog(this.time, random);
    this.nodes = Array.from({ length: count }, (_, i) => new SimulatedNode(this, i, 0));
  }

  /** Keeps the first error for `run()`. */
  watch(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#wrong ??= error;
    }
  }

  /** Advances time, and throws any error that occurred meanwhile. */
  async run(ms: number): Promise<void> {
    await this.time.runTo(this.time.nowMs + ms);
    if (this.#wrong !== null) throw this.#wrong;
  }

  /** Whether there is one primary, and all nodes hold the same data. */
  get isSettled(): boolean {
    const { nodes } = this, primary = nodes.find(({ leads }) => leads);
    return primary !== undefined &&
      nodes.every(({ leads, accepted, changes, member }) =>
        leads === (member === primary.member) && accepted === changes.length &&
        changes.length === primary.changes.length && member.role !== "loading"
      );
  }

  /**
   * Whether all nodes have committed a record. Otherwise a claim for an empty log may be in flight,
   * and would succeed if the log were wiped just then.
   */
  get isBegun(): boolean {
    return this.nodes.every(({ member }) => member.last.sequence > 0);
  }

  /**
   * Whether the only primary holds every acknowledged change, and no node is rebuilding the log.
   */
  get isLed(): boolean {
    const primaries = this.nodes.filter(({ canAnswer }) => canAnswer),
      last = this.acknowledged.at(-1)!;
    return primaries.length === 1 && primaries[0]!.changes.includes(last) &&
      this.nodes.every(({ member }) =>
        !member.isAhead && member.role !== "loading" && member.isCaughtUp
      );
  }

  newChange(): number {
    return ++this.#changes;
  }

  /** Crashes the node, and replaces it with an empty one. */
  restart(index: number): void {
    const { run } = this.nodes[index]!;
    this.nodes[index]!.hasEnded = true;
    this.nodes[index] = new SimulatedNode(this, index, run + 1);
  }

  /** Does what a primary does for a node that has met a gap in the log. */
  repairGaps(): void {
    const primary = this.nodes.findIndex(({ leads }) => leads);
    const hasGap = this.nodes.some(({ member, nowMs }) => member.obstacle(nowMs)?.kind === "gap");
    if (primary >= 0 && hasGap) this.trim(primary);
  }

  /** Applies the manual's recovery steps. Returns whether any node was waiting for an operator. */
  operate(): boolean {
    const waiting = this.nodes.filter(({ member, nowMs }) => member.obstacle(nowMs) !== null);
    if (this.nodes.some(({ leads }) => leads)) {
      for (const { index } of waiting) this.restart(index);
    } else waiting.sort((a, b) => compareProgress(b.member.last, a.member.last))[0]?.member.force();
    return waiting.length > 0;
  }

  /** Snapshots a replica, and trims the log up to that snapshot. */
  trim(index: number): void {
    const node = this.nodes[index]!, { sequence, number, epoch } = node.member.last;
    const bytes = this.log.at(sequence), batch = bytes === null ? null : decodeBatch(bytes);
    if (batch?.number !== number || !isSameEpoch(batch.epoch, epoch)) return;
    this.kept.set("latest", node.copy());
    this.log.trim(sequence);
  }

  compare(last: CommittedRecord, changes: readonly number[]): void {
    const place = `${last.sequence}, epoch ${last.epoch.number} ${last.epoch.id}, ${last.number}`;
    const state = changes.join(), other = this.#states.get(place);
    if (other === undefined) this.#states.set(place, state);
    else if (other !== state) {
      assert.fail(`at record ${place} one node holds ${other}, another ${state}`);
    }
  }
}

export class SimulatedNode implements StateActions {
  readonly node: string;
  readonly member: GroupMember;
  readonly members = new Membership();
  readonly link: SimulatedLogLink;
  hasEnded = false;
  /** The changes in memory, and how many of them are committed. */
  changes: number[] = [];
  accepted = 0;
  leads = false;
  /** The end of the batch in flight, or null if there is none. */
  #sentTo: number | null = null;
  #sentAtMs = -Infinity;
  /** Each clock has an arbitrary origin, and runs up to 5 % fast or slow. */
  readonly #rate: number;
  readonly #beganMs: number;

  constructor(readonly group: SimulatedGroup, readonly index: number, readonly run: number) {
    const { random, time, log } = group;
    this.node = `node${index}.${run}`;
    this.#rate = 0.95 + random.below(101) / 1000;
    this.#beganMs = random.below(1_000_000);
    this.link = log.connect();
    const link = new LogDriver(this.link, () => this.nowMs);
    this.member = new GroupMember({
      mayClaim: () => true,
      lackedFileCount: () => 0,
      node: this.node,
      group: GROUP,
      members: this.members,
      log: link,
      state: this,
      randomId: () => BigInt(random.below(2 ** 32)) * 2n ** 31n + BigInt(random.below(2 ** 31)),
    });
    // An error inside a promise would end the test without reporting its seed.
    const hear = (run: () => void) => {
      if (!this.hasEnded) group.watch(run);
    };
    link.attach({
      checked: (look, nowMs) => hear(() => this.member.checked(look, nowMs)),
      read: (sequence, bytes, nowMs) => hear(() => this.member.read(sequence, bytes, nowMs)),
      interrupted: (nowMs) => hear(() => this.member.interrupted(nowMs)),
      answered: (sequence, nowMs) => hear(() => this.member.answered(sequence, nowMs)),
    });
    time.after(random.below(TICK_MS), () => {
      this.member.start(null, this.nowMs);
      this.#tick();
      this.#beat();
    });
  }

  get nowMs(): number {
    return this.#beganMs + this.group.time.nowMs * this.#rate;
  }

  get canAnswer(): boolean {
    return this.leads && this.nowMs < this.member.mandateEndsAtMs;
  }

  /** Simulates a client's write. A primary accepts it even if it cannot reach the log. */
  change(): void {
    if (this.leads) this.changes.push(this.group.newChange());
  }

  copy(): Snapshot {
    return { changes: this.changes.slice(0, this.accepted), records: this.member.records };
  }

  // ---- callbacks of the member
  // ----------------------------------------------------------------------

  apply(_sequence: number, { bytes, start, end }: Batch): void {
    assert.ok(!this.leads && this.accepted === this.changes.length);
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    for (let at = start; at < end; at += 8) this.changes.push(view.getUint32(at, true));
    this.#acceptTo(this.changes.length);
  }

  accept(): void {
    const to = this.#sentTo!;
    this.#sentTo = null;
    this.#acknowledge(to);
  }

  becomePrimary(isRenewed: boolean): void {
    this.leads = true;
    if (isRenewed) {
      this.#sentTo = null;
      this.#acknowledge(this.changes.length);
    } else if (this.member.canSend && this.#sentTo !== null) this.#send(this.#sentTo);
  }

  stepDown(): boolean {
    this.leads = false;
    return this.changes.length > this.accepted;
  }

  follow(): void {
    this.#sentTo = null;
  }

  load(renewal: Renewal | null): void {
    this.leads = false;
    this.#sentTo = null;
    this.changes = [];
    this.accepted = 0;
    const { time, random } = this.group;
    time.after(random.below(COPY_MS), () =>
      this.link.hear(() => {
        if (this.hasEnded) return;
        if (renewal === null && this.#beginWithDirectory()) return;
        const found = this.#findSnapshot(renewal);
        if (found === null) return this.load(null);
        this.changes = [...found.changes];
        const last = found.records === null ? renewal!.record : found.records.at(-1)!;
        this.#acceptTo(found.changes.length, last);
        this.member.loaded(found.records, last.sequence, this.nowMs);
      }));
  }

  save(): void {
    const { time, random, kept } = this.group, name = `of-${this.node}-${time.nowMs}`;
    time.after(random.below(COPY_MS), () =>
      this.link.hear(() => {
        if (this.hasEnded) return;
        const isKept = !this.link.isCut && random.below(10) > 0;
        if (isKept) kept.set(name, { changes: [...this.changes], records: null });
        this.member.saved(isKept ? name : null, this.nowMs);
      }));
  }

  /** Offers this node's earlier data to a group whose log is empty. */
  #beginWithDirectory(): boolean {
    const { log, directories, kept } = this.group, held = directories.get(this.index);
    if (held === undefined || this.link.isCut || log.inspect(0).last > 0) return false;
    const name = `of-${this.node}`;
    kept.set(name, { changes: held, records: null });
    this.changes = [...held];
    this.member.loaded([NO_RECORD], 0, this.nowMs, name);
    return true;
  }

  #findSnapshot(renewal: Renewal | null): Snapshot | null {
    const { nodes, kept, log } = this.group;
    if (this.link.isCut) return null;
    if (renewal !== null) return kept.get(renewal.snapshot) ?? null;
    const peers = nodes.filter(({ member, link }) =>
      this.group.loadsFromPeers && !link.isCut && member.role !== "loading"
    );
    if (peers.length > 0) {
      return peers.reduce((a, b) => compareProgress(a.member.last, b.member.last) < 0 ? b : a)
        .copy();
    }
    return beginsHistory(log.inspect(0)) || log.last === 0
      ? { changes: [], records: [NO_RECORD] }
      : kept.get("latest") ?? null;
  }

  // ---- periodic work
  // --------------------------------------------------------------------------------

  #tick(): void {
    if (this.hasEnded) return;
    this.group.time.after(TICK_MS, () => this.link.hear(() => this.#tick()));
    this.member.tick(this.nowMs);
    if (!this.member.canSend) return;
    if (this.changes.length > this.accepted) this.#send(this.changes.length);
    else if (this.nowMs - this.#sentAtMs >= RENEW_MS) this.#send(this.accepted);
  }

  #send(to: number): void {
    const sent = this.changes.slice(this.accepted, to);
    const facts = {
      ...this.member.next,
      kind: FRAME_RECORDS,
      oldestMs: 0,
      clockMs: this.group.time.nowMs + MANDATE_MS,
    };
    let bytes = encodeEmpty(facts);
    if (sent.length > 0) {
      bytes = new Uint8Array(BATCH_HEADER_BYTES + sent.length * 8);
      const view = new DataView(bytes.buffer);
      sent.forEach((change, i) => view.setUint32(BATCH_HEADER_BYTES + i * 8, change, true));
      writeBatchHeader(bytes, { ...facts, groups: sent.length });
    }
    this.#sentTo = to;
    this.#sentAtMs = this.nowMs;
    this.member.send(bytes, this.nowMs);
  }

  #beat(): void {
    if (this.hasEnded) return;
    const { time, nodes, random } = this.group, { member, node } = this;
    time.after(HEARTBEAT_MS, () => this.link.hear(() => this.#beat()));
    if (this.link.isCut) return;
    const { role, last, isAhead } = member;
    const heartbeat = { node, address: `${this.index}`, ports: {}, role, last, isAhead };
    for (const other of nodes) {
      if (other === this || other.link.isCut || random.below(50) === 0) continue;
      time.after(1, () => other.link.hear(() => other.members.onHeartbeat(heartbeat, other.nowMs)));
    }
  }

  #acknowledge(to: number): void {
    this.group.acknowledged.push(...this.changes.slice(this.accepted, to));
    this.#acceptTo(to);
  }

  #acceptTo(to: number, last = this.member.last): void {
    this.accepted = to;
    this.group.compare(last, this.changes.slice(0, to));
  }
}
