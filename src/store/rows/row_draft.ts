// The fields of a row that is about to be written, in insertion order. Their names are in a `NameList`.
import { copyExactly } from "../../bytes/short_copy.ts";
import { valueStartOf } from "../record.ts";
import type { Shard } from "../shard.ts";
import { NAMES_MAX } from "./name_list.ts";
import { OrderDraft } from "./order_draft.ts";
import * as R from "./packed_row.ts";
import type { Placement } from "./placement.ts";
import { fitsRow } from "./row_policy.ts";
import { prefixWords } from "./schema.ts";
import { TimeDraft } from "./time_draft.ts";

const order = new OrderDraft();
const times = new TimeDraft();
const startsByPosition = new Int32Array(NAMES_MAX);

export class RowDraft {
  count = 0;
  valueBytes = 0;
  ttlCount = 0;
  /** Each field's position in the schema. `add()` starts with the field's own index. */
  readonly positions: Int32Array = new Int32Array(NAMES_MAX);
  readonly #starts = new Int32Array(NAMES_MAX);
  readonly #lengths = new Uint8Array(NAMES_MAX);
  readonly #expiry = new Float64Array(NAMES_MAX);

  clear(): void {
    this.count = 0;
    this.valueBytes = 0;
    this.ttlCount = 0;
  }

  add(valueStart: number, valueBytes: number, expiresAtMs: number): void {
    const { count } = this;
    this.positions[count] = count;
    this.#starts[count] = valueStart;
    this.#lengths[count] = valueBytes;
    this.#expiry[count] = expiresAtMs;
    this.count = count + 1;
    this.valueBytes += valueBytes;
    if (expiresAtMs !== 0) this.ttlCount++;
  }

  place({ isPrefix, positions }: Placement): void {
    if (isPrefix) return;
    for (let i = 0; i < this.count; i++) this.positions[i] = positions[i];
  }

  /** Returns the row's size with this schema, or 0 beyond a limit or if a name is repeated. */
  plan({ schemas }: Shard, schema: number): number {
    const { count, positions, valueBytes, ttlCount } = this;
    order.count = 0;
    for (let i = 0; i < count; i++) order.add(positions[i]);
    order.plan();
    const { width } = order;
    if (order.count < count) return 0;
    if (!fitsRow(width, prefixWords(schemas.i32, schema, width), valueBytes, ttlCount)) return 0;
    times.clear();
    for (let i = 0; times.ttlCount < ttlCount; i++) {
      if (!times.set(positions[i], this.#expiry[i])) return 0;
    }
    return R.HEADER_BYTES + width + valueBytes + order.bytes + times.plan();
  }

  /** Writes the planned row into a new record, and takes over the schema. `from` has the values. */
  write(shard: Shard, ref: number, schema: number, from: DataView): void {
    const { i32, u8, view } = shard;
    const { count, positions } = this;
    const { width } = order;
    const base = valueStartOf(shard, ref) >>> 2;
    const lengths = base * 4 + R.HEADER_BYTES;
    R.writeHeader(shard, ref, schema, count, width);
    if (width > count) u8.fill(R.ABSENT, lengths, lengths + width);
    for (let i = 0; i < count; i++) {
      u8[lengths + positions[i]] = this.#lengths[i];
      startsByPosition[positions[i]] = this.#starts[i];
    }
    let to = lengths + width;
    for (let index = 0; index < width; index++) {
      const bytes = u8[lengths + index];
      if (bytes === R.ABSENT) continue;
      copyExactly(from, startsByPosition[index], bytes, view, to);
      to += bytes;
    }
    i32[ref * 2 + 1] = to - base * 4;
    order.append(shard, ref, base);
    times.append(shard, ref, base);
    R.assertWithinSlot(shard, ref, base);
  }
}
