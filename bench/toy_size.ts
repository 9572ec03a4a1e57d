// Whether the microbenchmarks run at toy size, as in `deno task ok`.

const variable = "MAYFLY_BENCH_TOY";

/** A plain `deno bench` has no permissions, and runs at full size. */
export const isToy: boolean =
  Deno.permissions.querySync({ name: "env", variable }).state === "granted" &&
  Deno.env.get(variable) !== undefined;
