// The numbers of keys and bytes that expire soon, in shared memory.

/** The look-ahead times of the forecast, in seconds. Each horizon includes the earlier ones. */
export const HORIZONS_S: readonly number[] = [1, 10, 60, 600, 3600];
/** `1s`, `10s`, `1m`, `10m`, `1h`. */
export const HORIZON_NAMES: readonly string[] = HORIZONS_S.map((seconds) =>
  seconds < 60 ? `${seconds}s` : seconds < 3600 ? `${seconds / 60}m` : `${seconds / 3600}h`
);

export interface HorizonForecast {
  readonly horizon: string;
  readonly seconds: number;
  readonly keys: number;
  readonly bytes: number;
}

/** Accumulates counts by horizon during a scan. */
export class ForecastCounts {
  constructor(
    readonly keys: Float64Array = new Float64Array(HORIZONS_S.length),
    readonly bytes: Float64Array = new Float64Array(HORIZONS_S.length),
  ) {}

  /** Counts a key that expires in `leftMs`, for the horizons `[first, last)`. */
  add(leftMs: number, bytes: number, first = 0, last = HORIZONS_S.length): void {
    for (let i = last - 1; i >= first && leftMs <= HORIZONS_S[i] * 1000; i--) {
      this.keys[i]++;
      this.bytes[i] += bytes;
    }
  }

  byHorizon(): HorizonForecast[] {
    return HORIZONS_S.map((seconds, i) => ({
      horizon: HORIZON_NAMES[i],
      seconds,
      keys: Math.round(this.keys[i]),
      bytes: Math.round(this.bytes[i]),
    }));
  }
}

/** Allocates the forecast: the keys for each horizon, and then the bytes, as float64s. */
export function createForecastMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(2 * HORIZONS_S.length * 8);
}

/** The latest estimate. It has one writer, and a reader may see parts of two estimates. */
export class SharedForecast extends ForecastCounts {
  constructor(memory: SharedArrayBuffer) {
    const keys = new Float64Array(memory, 0, HORIZONS_S.length);
    super(keys, new Float64Array(memory, keys.byteLength));
  }

  write({ keys, bytes }: ForecastCounts): void {
    this.keys.set(keys);
    this.bytes.set(bytes);
  }
}
