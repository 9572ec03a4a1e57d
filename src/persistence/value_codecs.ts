// The codec for each collection type, which converts between stored values and effects.
//
// Strings, the most common values in a cache, have no codec. The recorder, the snapshot writer and
// the loader copy, pin or compress their bytes directly.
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

/** Encodes a stored collection as effects. The caller must hold the shard's lock. */
export interface ValueEncoder {
  /** Whether the value is so large that a snapshot must copy it in steps. */
  isLarge(shard: Shard, ref: number): boolean;
  /**
   * Writes a put with the elements that have not expired by `nowMs`. If there are none, writes
   * nothing and returns false.
   */
  put(
    writer: EffectWriter,
    shard: Shard,
    ref: number,
    nowMs: number,
    refer?: BlockSink,
  ): boolean;
  /**
   * Writes a merge effect for one step of a scan, starting at `cursor`. Elements in blocks are
   * added to `pinned` instead. The steps can be applied in any order. Returns the next cursor, or 0
   * at the end.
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

/** Applies effects to stored collections. The methods return an error message, or null. */
export interface ValueDecoder {
  /** Sets the buffer for the following effects. It must be readable up to 8 bytes past each. */
  begin(bytes: Uint8Array, view: DataView): void;
  /** Copies a value and its expiry time to `key`, under both locks. Returns false if out of memory. */
  copy(from: Shard, ref: number, shard: Shard, key: KeyRange, stamp: number): boolean;
  /** Applies a put or merge effect. The shard must be locked. */
  create(reader: EffectReader, shard: Shard, key: KeyRange, stamp: number): string | null;
  /** Like `create()`, for the effect of a `MergeBacklog`. */
  createJoined(reader: EffectReader, shard: Shard, key: KeyRange, stamp: number): string | null;
  /**
   * Applies an effect to the record `ref`, which the caller has just looked up under the write
   * lock.
   */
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

/** Indexed by value type. */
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

/** Returns the encoders, indexed by value type. Strings and JSON have none. */
export function createEncoders(store: Store): readonly (ValueEncoder | undefined)[] {
  return byType((codec) => codec.encoder(store));
}

/** Returns the decoders, indexed by value type. Strings, JSON and unknown types have none. */
export function createDecoders(
  store: Store,
  longNames: LongNames,
): readonly (ValueDecoder | undefined)[] {
  return byType((codec) => codec.decoder(store, longNames));
}

function byType<T>(create: (codec: ValueCodec) => T): readonly (T | undefined)[] {
  const codecs: (T | undefined)[] = [];
  for (const [type, codec] of Object.entries(VALUE_CODECS)) codecs[Number(type)] = create(codec);
  return codecs;
}
