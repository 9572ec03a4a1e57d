// The slots of a batch: the keys of its inputs, and the outputs that have been found or computed for
// them. Only this file changes a slot.
import { spanAt } from "../apis/request_kind.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import { formerKeysOf } from "../keys/former_keys.ts";
import type { Span } from "../messages/json_spans.ts";
import type { CacheableRequest } from "../policy/cacheable_request.ts";
import { judgeEntry } from "../policy/hit_policy.ts";
import { estimateOutputBytes, type Output } from "./output_entries.ts";
import { OutputReader, type ReadRefusal } from "./output_reader.ts";

/** A distinct input. */
export type Slot = Readonly<OwnSlot>;

interface OwnSlot {
  readonly key: string;
  /** The key under which its output was found, which may be a former one. */
  storedKey: string;
  /** The position of the first input with this key. */
  readonly position: number;
  output: Output | null;
  /** Whether the lookup has missed an output that was stored before. */
  isLost: boolean;
  /** Whether this batch has sent the input to the model. */
  isSent: boolean;
  /** Whether this batch has computed the output. */
  isComputed: boolean;
  /** Outputs that were stored until this time must not be used. */
  discardedAtMs: number;
}

/** The keys that are hashed before other clients get a turn. */
const KEYS_PER_STEP = 512;
/** Allows for outputs of unequal size, and for the overhead of buffering an answer. */
const ANSWER_MARGIN = 1.1;
/** Cached outputs that take more of the budget are not held during a call, but read again. */
const HELD_FRACTION_MAX = 1 / 16;

export class BatchSlots {
  /** The slot of each input, in the request's order. */
  readonly ordered: Slot[] = [];
  readonly distinct: Slot[] = [];
  /** The memory of the cached outputs that `dropCached()` has freed. */
  droppedBytes = 0;
  /** The hash of the request without its inputs. */
  restHash: string = "";
  /** Whether a stored output was older than the request allows. */
  hasFoundOutdated: boolean = false;
  #dropped: readonly OwnSlot[] = [];
  readonly #parts: ProxyParts;
  readonly #request: CacheableRequest;
  readonly #list: Span;
  readonly #byKey = new Map<string, Slot>();

  constructor(parts: ProxyParts, request: CacheableRequest) {
    this.#parts = parts;
    this.#request = request;
    this.#list = spanAt(request, request.api.list!.inputs)!;
  }

  /** Creates the slots. */
  async hash(): Promise<void> {
    const request = this.#request;
    const { keys } = this.#parts;
    const { outputs } = request.api.list!;
    this.restHash = keys.hashRest(request, this.#list, outputs);
    const keyOf = keys.ofInputs(request, this.#list, outputs, this.restHash);
    await this.#inSteps(request.inputs!, (input, position) => {
      const key = keyOf(input);
      const fresh: Slot = {
        key,
        storedKey: key,
        position,
        output: null,
        isLost: false,
        isSent: false,
        isComputed: false,
        discardedAtMs: -1,
      };
      const slot = this.#byKey.getOrInsert(key, fresh);
      if (slot === fresh) this.distinct.push(slot);
      this.ordered.push(slot);
    });
  }

  slotOf(key: string): Slot {
    return this.#byKey.get(key)!;
  }

  missing(among: readonly Slot[] = this.distinct): Slot[] {
    return among.filter(({ output }) => output === null);
  }

  /** Returns false if a route that may have side effects has already got this input. */
  maySend({ isSent }: Slot): boolean {
    return !isSent || !this.#request.upstream.isUnrepeatable;
  }

  noteSent(slots: readonly OwnSlot[]): void {
    for (const slot of slots) slot.isSent = true;
  }

  allowResending(): void {
    for (const slot of this.distinct as OwnSlot[]) slot.isSent = false;
  }

  /** Takes an output that the batch has computed for each of these slots. */
  fill(slots: readonly OwnSlot[], outputs: readonly Output[]): void {
    slots.forEach((slot, i) => {
      slot.output = outputs[i];
      slot.isComputed = true;
    });
  }

  /** Discards those of these outputs that may be computed again. */
  discard(slots: readonly OwnSlot[]): void {
    for (const slot of slots) {
      if (slot.output === null || !this.maySend(slot)) continue;
      slot.discardedAtMs = slot.output.description.storedAtMs;
      slot.output = null;
      slot.isComputed = false;
    }
  }

  /** Gives the slots that still lack an output their discarded ones. */
  restore(outputs: ReadonlyMap<OwnSlot, Output>): void {
    for (const [slot, output] of outputs) slot.output ??= output;
  }

  /** Returns the outputs that the batch has so far. */
  present(): Output[] {
    return this.distinct.map(({ output }) => output).filter((output) => output !== null);
  }

  /** Estimates the memory for the outputs of `count` inputs. */
  answerBytes(count: number): number {
    const known = this.distinct.find(({ output }) => output !== null)?.output;
    return count * (known?.body.length ?? estimateOutputBytes(this.#request)) * ANSWER_MARGIN;
  }

  /** Fills slots from the store. Returns what has kept it from reading them, or null. */
  async read(slots: readonly Slot[], isLookup: boolean): Promise<ReadRefusal | null> {
    let refusal = await this.#read(slots, slots.map(({ key }) => key), isLookup);
    const absent: OwnSlot[] = this.missing(slots);
    if (refusal !== null || absent.length === 0) return refusal;
    for (const slot of isLookup ? absent : []) slot.isLost = this.#parts.storedKeys.has(slot.key);
    for (const keys of await this.formerKeys(absent)) {
      if (await this.#read(absent, keys, false, isLookup) === "memory") refusal = "memory";
    }
    return refusal;
  }

  /** Returns the slots' keys in each former version, newest first. */
  async formerKeys(slots: readonly Slot[]): Promise<string[][]> {
    const inputs = this.#request.inputs!;
    const versions: string[][] = [];
    for (const keyOf of formerKeysOf(this.#parts.keys, this.#request, this.#list)) {
      const keys: string[] = [];
      await this.#inSteps(slots, ({ position }) => keys.push(keyOf(inputs[position])));
      versions.push(keys);
    }
    return versions;
  }

  /** Frees the bodies of the cached outputs if they are large. */
  dropCached(): void {
    const { charge } = this.#request;
    if (charge.allocatedBytes <= this.#parts.budget.shareBytes * HELD_FRACTION_MAX) return;
    this.droppedBytes = charge.allocatedBytes;
    this.#dropped = this.distinct.filter(({ output }) => output !== null);
    charge.freeBlocks();
  }

  /** Reads the dropped outputs again. Those that have been removed meanwhile are then missing. */
  async readDropped(): Promise<ReadRefusal | null> {
    const dropped = this.#dropped.filter(({ isComputed }) => !isComputed);
    this.droppedBytes = 0;
    this.#dropped = [];
    for (const slot of dropped) slot.output = null;
    return await this.read(dropped, false);
  }

  async #read(
    slots: readonly OwnSlot[],
    keys: readonly string[],
    isLookup: boolean,
    allowsReplica: boolean = isLookup,
  ): Promise<ReadRefusal | null> {
    if (keys.length === 0) return null;
    const { versions } = this.#parts;
    return await new OutputReader(this.#parts, this.#request.charge, {
      keys,
      isLookup,
      allowsReplica,
      wants: (i) => slots[i].output === null,
      take: (i, output) => {
        const verdict = judgeEntry(versions, this.#request, output, slots[i].discardedAtMs);
        this.hasFoundOutdated ||= verdict === "outdated";
        if (verdict !== "hit") return;
        slots[i].output = output;
        slots[i].storedKey = keys[i];
      },
    }).run();
  }

  #inSteps<Each>(all: readonly Each[], use: (each: Each, i: number) => void): Promise<void> {
    return this.#parts.pacer.forEach(all, KEYS_PER_STEP, use);
  }
}
