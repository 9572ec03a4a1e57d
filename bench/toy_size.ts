// Whether the microbenchmarks run at toy size, as in `deno task ok`.

const variable = "MAYFLY_BENCH_TOY";

/** True if the variable is set. A plain `deno bench` may not read it, and runs at full size. */
export const isToy: boolean =
  Deno.permissions.querySync({ name: "env", variable }).state === "granted" &&
  Deno.env.get(variable) !== undefined;
