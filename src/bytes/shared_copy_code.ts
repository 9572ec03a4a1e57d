// Made from shared_copy.wat by tools/build/assemble_wat.ts: WebAssembly in Base64.
export const SHARED_COPY_CODE =
  "AGFzbQEAAAABDQJgA3x/fwBgA398fwACIwIGc2hhcmVkBm1lbW9yeQIHAYCAEANvd24GbWVtb3J5AgAB" +
  "AwMCAAEHDgIEdGFrZQAAA3B1dAABCh0CDQAgASAAsSAC/AoBAAsNACABsSAAIAL8CgABCw==";
