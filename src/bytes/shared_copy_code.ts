// Made from shared_copy.wat by tools/build/assemble_wat.ts: WebAssembly in Base64.
export const SHARED_COPY_CODE =
  "AGFzbQEAAAABEwNgA3x/fwBgA398fwBgA3x8fwACIwIGc2hhcmVkBm1lbW9yeQIHAYCAEANvd24GbWVt" +
  "b3J5AgABAwQDAAECBxUDBHRha2UAAANwdXQAAQRtb3ZlAAIKLQMNACABIACxIAL8CgEACw0AIAGxIAAg" +
  "AvwKAAELDwAgAbEgALEgAq38CgAACw==";
