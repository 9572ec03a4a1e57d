// fast-check with the tests' seed as its default. tests/deno.json resolves "fast-check" to this
// file, so no property test can draw its seed from the clock.

import fc from "fast-check-unseeded";
import { SEED } from "./seed.ts";

fc.configureGlobal({ seed: SEED });

export default fc;
