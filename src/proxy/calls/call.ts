// The state machine of one model call, for a whole answer or for inputs of a batch.
//
// A call claims its keys, sends the request, and stores the answer before its clients see the end.
// Their next request therefore hits. call_owner.ts lists the states and endings.
//
// A call that hangs must capture no retries. Once a client has left and the model has been silent
// for seconds, the call is abandoned: its leases are suspended, so the next equal request starts
// another call, on any worker or node. The abandoned call goes on, because it may only be slow. The
// first to finish stores the answer, and the others find it in the store.
import { ProxyError } from "../messages/proxy_error.ts";
import type { Storing } from "../outcomes/outcome.ts";
import {
  ABANDONED_AFTER_MS,
  ABANDONED_CALLS_MAX,
  DEPARTURE_MS_MAX,
  HOLD_MS,
  LEASE_RENEWAL_MS,
  PROGRESS_MS,
} from "../resources/proxy_limits.ts";
import { SWEEP_MS, type Swept } from "../resources/sweep.ts";
import type { ClaimMode, Lease, LeaseAction, LeaseState } from "../store/entry_store.ts";
import type { AnswerHead, AnswerSink, Exchange } from "../upstream/upstream.ts";
import {
  type CallEnding,
  type CallOwner,
  type CallPlan,
  type CallState,
  NEXT_STATES,
} from "./call_owner.ts";
import type { ProxyParts } from "./proxy_parts.ts";

/** How often a call that has a rival asks whether that has finished. */
const RIVAL_POLL_MS = 250;
/** A younger call runs to its end, because its client is billed for it and should see that usage. */
const FIRST_POLL_MS = 1000;
/** Large answers are held back for longer, by what a prompt upstream and store need for them. */
const RECEIVED_BYTES_PER_MS = 16_384, STORED_BYTES_PER_MS = 65_536, STORED_KEYS_PER_MS = 50;

export class Call implements AnswerSink, Swept {
  sweepIndex = -1;
  /** When the request was sent to the model, on the clock of the entries. */
  sentAtUnixMs = 0;
  storing: Storing = "unknown";
  /** Set if the call has `failed`. */
  error: ProxyError | null = null;
  #state: CallState = "claiming";
  readonly #parts: ProxyParts;
  readonly #plan: CallPlan;
  readonly #owner: CallOwner;
  /** The keys that this call computes. Those that the store cannot serve have no lease. */
  readonly #keys: string[] = [];
  #leases: Lease[] = [];
  /** The state of the last lease, which stands for all. */
  #leaseState: LeaseState = "running";
  /** The keys whose values may come from other calls. */
  #awaited: readonly string[] = [];
  #exchange: Exchange | null = null;
  /** Set from a client's departure until the model sends something, or the call is abandoned. */
  #isInDoubt = false;
  #isPolling = false;
  /**
   * How long the answer has been held back, or −Infinity. It is counted in sweeps, because a busy
   * thread may not have read what has long arrived.
   */
  #heldMs = -Infinity;
  #sentAtMs = 0;
  /** The part of the model's time that is in the statistics. */
  #countedMs = 0;
  #heardAtMs: number;
  #wantedAtMs: number;
  #renewedAtMs: number;
  #pollAtMs = 0;

  constructor(parts: ProxyParts, plan: CallPlan, owner: CallOwner) {
    this.#parts = parts;
    this.#plan = plan;
    this.#owner = owner;
    this.#heardAtMs = this.#wantedAtMs = this.#renewedAtMs = parts.sweep.nowMs();
    owner.charge.keep();
    parts.sweep.add(this);
    this.#run(this.#start());
  }

  get state(): CallState {
    return this.#state;
  }

  /** Whether the call may yet receive an answer that can be shared and stored. */
  get isOpen(): boolean {
    return this.#isCalling || this.state === "claiming" || this.state === "waiting";
  }

  /** Whether an equal request should share the call: it is neither hung nor outdated. */
  async isCurrent(): Promise<boolean> {
    const { sweep } = this.#parts;
    if (!this.#isCalling) return this.isOpen;
    // A retry can arrive before the news that its client has left.
    if (this.#silentMs >= ABANDONED_AFTER_MS / 2) await sweep.sleep(DEPARTURE_MS_MAX);
    this.#isInDoubt ||= this.#isStalled;
    while (this.#isInDoubt && this.#isCalling) await sweep.sleep(0);
    const state = await this.#update(this.#leases, "renew");
    if (state === "lapsed" || state === "failed") return false;
    return state === "running" || this.#silentMs < ABANDONED_AFTER_MS;
  }

  noteDeparture(): void {
    this.#isInDoubt = true;
    if (this.isOpen || this.state === "relaying") this.#checkClients(this.#parts.sweep.nowMs());
  }

  /** Gives up storing and sharing the answer that is being received. */
  relay(): void {
    if (this.state !== "receiving") return;
    this.#enter("relaying");
    this.#release();
  }

  /** Relays the answer, and keeps only what its clients have yet to read. */
  stopBuffering(): void {
    this.#owner.buffer.overflow(this.#exchange!);
    this.relay();
  }

  /** Starts the time after which the owner gets `onSlow()`. */
  holdBack(): void {
    this.#heldMs = Math.max(0, this.#heldMs);
  }

  /** Receives no more until `turn` has resolved. */
  pauseFor(turn: Promise<unknown>): void {
    this.#exchange!.pause();
    this.#heldMs = -Infinity;
    this.#run(turn.then(() => {
      this.#exchange!.resume();
      this.holdBack();
    }));
  }

  // ---- claiming and waiting ---------------------------------------------------------------------

  async #start(): Promise<void> {
    const { upstream, statistics, sweep } = this.#parts, plan = this.#plan, keys = this.#keys;
    let busy = await this.#claim(plan.keys, plan.replaces ? "exclusive" : "vacant");
    if (plan.skipsBusyKeys && keys.length > 0) busy = [];
    while (busy.length > 0 && keys.length === 0) {
      const key = await this.#wait(busy);
      busy = await this.#claim(busy, "vacant");
      // After a failure all waiting calls go ahead. Taking turns would add up their failures' times.
      if (busy.at(-1) === key) break;
    }
    if (busy.length > 0) await this.#claim(busy, "shared");
    if (plan.alongKeys && keys.length > 0) await this.#claim(plan.alongKeys, "shared");
    if (this.state === "ended") return this.#release();
    if (keys.length === 0) return this.#end("found");
    if (plan.needsLease && this.#leases.length === 0) return this.#end("storeFailed");
    if (!this.#owner.hasClients) return this.#end("unattended");
    this.#enter("sending");
    // Another call's answer would not report this one's side effects.
    this.#awaited = plan.replaces || plan.request.isUnrepeatable ? [] : keys;
    this.#hear();
    this.#sentAtMs = this.#renewedAtMs = sweep.nowMs();
    this.sentAtUnixMs = Date.now();
    this.#pollAtMs = this.#sentAtMs + FIRST_POLL_MS;
    statistics.add(plan.model, "calls");
    this.#exchange = upstream.send(plan.request, this.#owner.bodyFor(keys), this);
  }

  /** Claims the keys that have no usable value. Returns those that other calls have. */
  async #claim(keys: readonly string[], mode: ClaimMode): Promise<string[]> {
    const busy: string[] = [], present: string[] = [];
    if (keys.length === 0 || !this.isOpen) return busy;
    this.#enter("claiming");
    (await this.#parts.store.claim(keys, mode)).forEach((result, i) => {
      (result === "busy" ? busy : result === "present" ? present : this.#keys).push(keys[i]);
      if (typeof result === "object") this.#leases.push(result);
    });
    if (present.length > 0 && this.isOpen) {
      await this.#claim(await this.#owner.lookUp(present), "shared");
    }
    return busy;
  }

  /** Waits for the call that has the last of these keys, which it returns. */
  async #wait(busy: readonly string[]): Promise<string> {
    const { store, sweep } = this.#parts, key = busy.at(-1)!;
    const endsAtMs = sweep.nowMs() + this.#plan.waitMsMax;
    this.#awaited = busy;
    while (this.isOpen && sweep.nowMs() < endsAtMs) {
      this.#enter("waiting");
      const result = await store.wait(key);
      if (result === "busy") continue;
      if (result !== "progress" || !this.isOpen || !this.#owner.onAwaitedProgress()) break;
      this.#hear();
    }
    return key;
  }

  // ---- receiving and storing --------------------------------------------------------------------

  onHead(head: AnswerHead): void {
    this.#enter("receiving");
    this.#hear();
    this.holdBack();
    if (head.lengthBytes !== Infinity) this.#owner.buffer.expectedBytes = head.lengthBytes;
    if (head.status !== 200) this.relay();
    this.#owner.onHead(head);
  }

  onData(piece: Uint8Array): void {
    const { buffer } = this.#owner;
    this.#hear();
    if (!buffer.hasOverflowed && !buffer.hasRoomFor(piece.length, this.#plan.bytesMax)) {
      this.stopBuffering();
    }
    buffer.append(piece);
    this.#owner.onData(piece);
  }

  onEnd(): void {
    this.#enter("checking");
    this.#run(this.#store());
  }

  onFailure(error: ProxyError): void {
    this.error = error;
    this.#end("failed");
  }

  async #store(): Promise<void> {
    const { store, statistics, sweep } = this.#parts, { model } = this.#plan;
    const modelMs = sweep.nowMs() - this.#sentAtMs;
    this.#countTime(sweep.recentMs);
    const entries = await this.#owner.check(modelMs);
    let obstacle = typeof entries === "string" ? entries : null;
    if (typeof entries === "object") {
      this.#enter("storing");
      this.#heldMs = 0;
      const { faultyKeys, keptKeys } = entries;
      const good: Lease[] = [];
      const keptCount = keptKeys ? this.#keys.filter((key) => keptKeys.has(key)).length : 0;
      // The end of the call releases the leases that remain.
      for (const lease of this.#leases.splice(0)) {
        (faultyKeys?.has(lease.key) || keptKeys?.has(lease.key) ? this.#leases : good).push(lease);
      }
      // Equal probes run side by side, and the last one takes the leases of the others.
      const isReplaced = this.#plan.isProbe &&
        (await store.update(good, "renew")).includes("lapsed");
      const count = await store.write(good, entries);
      if (isReplaced) return this.#end("unstored");
      for (const { key } of count > 0 ? good : []) this.#parts.storedKeys.add(key);
      if (faultyKeys?.size) obstacle = "incomplete";
      else if (count + keptCount < this.#keys.length) obstacle = "store";
      else if (entries.formerKeys.length > 0) await store.delete(entries.formerKeys);
    }
    if (obstacle !== null) statistics.notStored(model, obstacle);
    this.storing = obstacle ?? "stored";
    this.#end(obstacle === null ? "stored" : "unstored");
  }

  #end(ending: CallEnding): void {
    if (this.state === "ended") return;
    const { sweep, statistics } = this.#parts;
    if (this.#isAtModel) this.#countTime(sweep.nowMs());
    if (this.#isAtModel && ending !== "found") statistics.notStored(this.#plan.model, "status");
    this.#enter("ended");
    sweep.delete(this);
    this.#exchange?.cancel();
    this.#release();
    this.#owner.onEnding(ending);
    this.#owner.charge.endKeep();
  }

  // ---- deadlines --------------------------------------------------------------------------------

  onSweep(nowMs: number): void {
    const { lengthBytes } = this.#owner.buffer, overdueMs = (this.#heldMs += SWEEP_MS) - HOLD_MS;
    if (this.#isAtModel) this.#countTime(nowMs);
    if (this.state === "checking") return;
    if (this.state === "storing") {
      const workMs = lengthBytes / STORED_BYTES_PER_MS + this.#keys.length / STORED_KEYS_PER_MS;
      if (overdueMs > workMs) this.#end("storeSlow");
      return;
    }
    if (overdueMs > lengthBytes / RECEIVED_BYTES_PER_MS) {
      this.#heldMs = -Infinity;
      this.#owner.onSlow();
    }
    // Many clients time out only on headers, and so never leave an answer that has stalled.
    this.#isInDoubt ||= this.#owner.showsProgress && this.#isStalled;
    this.#checkClients(nowMs);
    if (this.#isCalling && !this.#isPolling) this.#checkLeases(nowMs);
  }

  /** Ends a call that nobody wants, and abandons one that seems to hang. */
  #checkClients(nowMs: number): void {
    const { store, hasOtherWork } = this.#parts, owner = this.#owner;
    const graceMs = this.#plan.isProbe ? 0 : this.#parts.graceMs;
    const isHung = this.#isInDoubt && this.#silentMs >= ABANDONED_AFTER_MS;
    const isSurplus = this.#rivalCount >= ABANDONED_CALLS_MAX;
    // A retry has started the later call, and would use this one's answer too.
    const isRetried = this.#leaseState === "overtaken" && !isSurplus && graceMs > 0;
    if (isHung && this.state !== "claiming") {
      this.#isInDoubt = false;
      if (this.state === "waiting") void store.interrupt(this.#awaited);
      else void this.#update(this.#leases, "suspend");
    }
    if (owner.isStopped && hasOtherWork(this.#plan.request.url)) this.#end("preempted");
    else if (owner.hasClients || isRetried && this.isOpen) this.#wantedAtMs = nowMs;
    else if (this.state === "relaying" || isHung && isSurplus) this.#end("unattended");
    // A wait costs nothing, and must first find out whether the awaited call hangs.
    else if (!this.#isCalling && this.#isInDoubt) return;
    else if (nowMs - this.#wantedAtMs >= graceMs) this.#end("unattended");
  }

  #checkLeases(nowMs: number): void {
    const hasProgress = this.#owner.showsProgress && this.#heardAtMs > this.#renewedAtMs;
    const hasRival = this.#rivalCount > 0 || this.#leaseState !== "running";
    if (nowMs - this.#renewedAtMs >= (hasProgress ? PROGRESS_MS : LEASE_RENEWAL_MS)) {
      this.#renewedAtMs = nowMs;
      this.#run(this.#poll(this.#leases, hasProgress ? "progress" : "renew"));
    } else if (hasRival && nowMs >= this.#pollAtMs) {
      this.#pollAtMs = nowMs + RIVAL_POLL_MS;
      this.#run(this.#poll(this.#leases.slice(-1), "renew"));
    }
  }

  /** Updates leases. If they have lapsed, ends the call once others have stored all its values. */
  async #poll(leases: readonly Lease[], action: LeaseAction): Promise<void> {
    const key = this.#awaited.at(-1), owner = this.#owner;
    this.#isPolling = true;
    if (await this.#update(leases, action) === "lapsed" && key !== undefined) {
      const lengthOnly = { memory: owner.charge, bytesMax: 0, isLookup: false };
      const [length] = await this.#parts.store.read([key], lengthOnly);
      if (typeof length === "number" && this.#isCalling) {
        const lacking = await owner.lookUp(this.#awaited);
        // An unusable value is not read again.
        this.#awaited = lacking.at(-1) === key ? [] : lacking;
        if (lacking.length === 0 && this.#isCalling && !owner.isCommitted) this.#end("found");
      }
    }
    this.#isPolling = false;
  }

  async #update(leases: readonly Lease[], action: LeaseAction): Promise<LeaseState> {
    if (leases.length === 0) return "failed";
    return this.#leaseState = (await this.#parts.store.update([...leases], action)).at(-1)!;
  }

  #release(): void {
    if (this.#leases.length > 0) void this.#parts.store.update(this.#leases.splice(0), "release");
  }

  /** Keeps the owner's memory during `work`, and fails the call if that throws. */
  #run(work: Promise<unknown>): void {
    this.#owner.charge.keepFor(work.catch((error) => {
      this.#parts.logError(error);
      this.onFailure(ProxyError.of(error));
    }));
  }

  #enter(next: CallState): void {
    if (!NEXT_STATES[this.#state].includes(next)) {
      throw new Error(`a model call cannot go from the state ${this.#state} to ${next}`);
    }
    this.#state = next;
  }

  /** The time is counted as it passes, so that a call that hangs shows. */
  #countTime(nowMs: number): void {
    const modelMs = nowMs - this.#sentAtMs;
    this.#parts.statistics.add(this.#plan.model, "callMs", modelMs - this.#countedMs);
    this.#countedMs = modelMs;
  }

  #hear(): void {
    this.#heardAtMs = this.#parts.sweep.recentMs;
    this.#isInDoubt = false;
  }

  get #isCalling(): boolean {
    return this.state === "sending" || this.state === "receiving";
  }

  get #isAtModel(): boolean {
    return this.#isCalling || this.state === "relaying";
  }

  get #isStalled(): boolean {
    return this.state === "receiving" && this.#leaseState === "running" &&
      this.#silentMs >= ABANDONED_AFTER_MS;
  }

  get #silentMs(): number {
    return this.#parts.sweep.nowMs() - this.#heardAtMs;
  }

  get #rivalCount(): number {
    return this.#leases.at(-1)?.rivalCount ?? 0;
  }
}
