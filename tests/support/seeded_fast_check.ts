// fast-check with the tests' seed as its default. Tests import this file instead of the package,
// so that no property draws its seed from the clock.

import fc from "fast-check";
import { SEED } from "./seed.ts";

fc.configureGlobal({ seed: SEED });

export default fc;
