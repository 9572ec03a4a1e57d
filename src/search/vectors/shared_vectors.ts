// Vector buffers that all indexes of a thread share, because each takes 12 KB at 1,536 dimensions.

/** Returns a function that gives views of one buffer, and replaces that when it is too short. */
function createViews(): (dimensions: number) => Float64Array {
  let buffer = new Float64Array(0);
  return (dimensions) => {
    if (buffer.length < dimensions) buffer = new Float64Array(dimensions);
    return buffer.length === dimensions ? buffer : buffer.subarray(0, dimensions);
  };
}

/** Returns a buffer for a decoded vector. Its contents last until any other vector is decoded. */
export const scratchVector = createViews();

/** Returns a vector of zeros, which must not be changed. */
export const zeroVector = createViews();
