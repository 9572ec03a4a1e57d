// A no-op replacement for the per-second sampling of history, namespaces and the expiry forecast.
import type { startSampling as Sampling } from "../../src/telemetry/sampler.ts";

export const startSampling: typeof Sampling = () => () => {};
