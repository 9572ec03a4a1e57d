// The part of the JSON commands that is loaded on first use.
export * as reads from "./json_reads.ts";
export * as writes from "./json_writes.ts";
export { orError } from "./json_access.ts";
export { prepareUpdate, runUpdate } from "./json_update.ts";
