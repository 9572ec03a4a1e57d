// The table of codecs: for each type of value that is made of elements, how a record becomes effects and these a record.
//
// A string is no such value. Its bytes are gathered, pinned or compressed as a whole, by the recorder, the snapshot and
// the loader themselves: that is what most entries of a cache are.
import {
  type KeyRange,
  type Shard,
  type Store,
  TYPE_HASH,
  TYPE_LIST,
  TYPE_SET,
  TYPE_SORTED_SET,
  TYPE_STREAM,
} from "../store/store.ts";
import type { EffectReader } from "../wal/encoding/effect_reader.ts";
import type { EffectWriter } from "../wal/encoding/effect_writer.ts";
import { HashEffects } from "./hash_effects.ts";
import { HashLoader } from "./hash_loader.ts";
import { SetEffects } from "./set_effects.ts";
import { SetLoader } from "./set_loader.ts";
import { ListEffects } from "./list_effects.ts";
import { ListLoader } from "./list_loader.ts";
import type { LongNames } from "./long_names.ts";
import type { BlockSink, PinnedElement } from "./pinned_element.ts";
import { SortedSetEffects } from "./sorted_set_effects.ts";
import { SortedSetLoader } from "./sorted_set_loader.ts";
import { StreamEffects } from "./stream_effects.ts";
import { StreamLoader } from "./stream_loader.ts";

/** Writes effects of what a record holds; the caller holds its shard's lock. */
export interface ValueEncoder {
  /** Whether the value is so large that a snapshot takes it in steps. */
  isLarge(shard: Shard, ref: number): boolean;
  /** A put of what has not expired by `nowMs`; false, and nothing written, if nothing is left. */
  put(
    writer: EffectWriter,
    shard: Shard,
    ref: number,
    nowMs: number,
    refer?: BlockSink,
  ): boolean;
  /**
   * An effect with the elements of a step of a walk from `cursor` on; what is in blocks is added to `pinned` instead. What
   * the steps write adds up in any order. Gives the next cursor, 0 at the end.
   */
  merge(
    writer: EffectWriter,
    shard: Shard,
    ref: number,
    nowMs: number,
    cursor: number,
    pinned: PinnedElement[],
  ): number;
}

/** Applies effects that were read; each function gives why it cannot. */
export interface ValueDecoder {
  /** The buffer of the effects that follow, readable to 8 bytes past each. */
  begin(bytes: Uint8Array, view: DataView): void;
  /** Gives the key the value of a put, or adds the elements of an open list to what it has. Takes the lock. */
  make(reader: EffectReader, key: KeyRange, stamp: number): string | null;
  /** Changes elements of the key's record `ref`, which has just been found; the caller holds the lock for changes. */
  change(
    reader: EffectReader,
    shard: Shard,
    ref: number,
    key: KeyRange,
    stamp: number,
  ): string | null;
}

interface ValueCodec {
  encoder(store: Store): ValueEncoder;
  decoder(store: Store, longNames: LongNames): ValueDecoder;
}

/** By type. */
const VALUE_CODECS: Readonly<Record<number, ValueCodec>> = {
  [TYPE_SET]: {
    encoder: (store) => new SetEffects(store.createSet()),
    decoder: (store) => new SetLoader(store),
  },
  [TYPE_HASH]: {
    encoder: (store) => new HashEffects(store.createHash()),
    decoder: (store) => new HashLoader(store),
  },
  [TYPE_LIST]: {
    encoder: (store) => new ListEffects(store.createList()),
    decoder: (store) => new ListLoader(store),
  },
  [TYPE_SORTED_SET]: {
    encoder: (store) => new SortedSetEffects(store.createSortedSet()),
    decoder: (store) => new SortedSetLoader(store),
  },
  [TYPE_STREAM]: {
    encoder: (store) => new StreamEffects(store.createStream()),
    decoder: (store, longNames) => new StreamLoader(store, longNames),
  },
};

/** One encoder for each type; undefined: the value is bytes. */
export function createEncoders(store: Store): readonly (ValueEncoder | undefined)[] {
  return byType((codec) => codec.encoder(store));
}

/** One decoder for each type; undefined: the value is bytes, or the type is unknown. */
export function createDecoders(
  store: Store,
  longNames: LongNames,
): readonly (ValueDecoder | undefined)[] {
  return byType((codec) => codec.decoder(store, longNames));
}

function byType<T>(create: (codec: ValueCodec) => T): readonly (T | undefined)[] {
  const made: (T | undefined)[] = [];
  for (const [type, codec] of Object.entries(VALUE_CODECS)) made[Number(type)] = create(codec);
  return made;
}
