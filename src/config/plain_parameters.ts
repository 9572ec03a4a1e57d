// The run-time settings that have no flag.
import { SLOW_LOG_ENTRIES_MAX } from "../limits.ts";
import { INT_MAX, liveChoice, liveMemory, liveNumber, liveTime, LONG_MAX } from "./value_kinds.ts";

/** Keyed by the name in `Settings`. `names` are for CONFIG, and `start` is Redis's default. */
export const WITHOUT_FLAG = {
  /** The slow log's threshold. A negative value disables the slow log. */
  slowLogSlowerThanUs: {
    names: ["slowlog-log-slower-than"],
    live: liveTime("us", -1, LONG_MAX),
    start: 10_000,
  },
  slowLogEntriesMax: {
    names: ["slowlog-max-len"],
    live: liveNumber(0, SLOW_LOG_ENTRIES_MAX),
    start: 128,
  },
  /** The length of ACL LOG. */
  denialsMax: { names: ["acllog-max-len"], live: liveNumber(0, LONG_MAX), start: 128 },
  /** Whether new and reset users may use all channels. */
  newUsersHaveChannels: {
    names: ["acl-pubsub-default"],
    live: liveChoice(["resetchannels", "allchannels"], {}, ["allchannels", "resetchannels"]),
    start: 0,
  },
  /** The latency monitor's threshold. 0 disables the monitor. */
  latencyThresholdMs: {
    names: ["latency-monitor-threshold"],
    live: liveTime("ms", 0, LONG_MAX),
    start: 0,
  },
  /**
   * The time limit of a script that has not written. 0 and values above `SCRIPT_MS_MAX` mean
   * `SCRIPT_MS_MAX`.
   */
  scriptMsMax: {
    names: ["busy-reply-threshold", "lua-time-limit"],
    live: liveTime("ms", 0, LONG_MAX),
    start: 5000,
  },
  /**
   * The maximum number of keys tracked for client-side caching. Above it, some are invalidated. 0
   * means no limit.
   */
  trackedKeysMax: {
    names: ["tracking-table-max-keys"],
    live: liveNumber(0, LONG_MAX),
    start: 1_000_000,
  },
  // The thresholds by which OBJECT ENCODING reports a hash as a listpack.
  hashListpackFieldsMax: {
    names: ["hash-max-listpack-entries", "hash-max-ziplist-entries"],
    live: liveNumber(0, INT_MAX),
    start: 512,
  },
  hashListpackBytesMax: {
    names: ["hash-max-listpack-value", "hash-max-ziplist-value"],
    live: liveMemory(0, INT_MAX),
    start: 64,
  },
  // The thresholds by which OBJECT ENCODING reports a set as an intset or a listpack.
  setNumbersMax: {
    names: ["set-max-intset-entries"],
    live: liveNumber(0, LONG_MAX),
    start: 512,
  },
  setListpackMembersMax: {
    names: ["set-max-listpack-entries"],
    live: liveNumber(0, INT_MAX),
    start: 128,
  },
  setListpackBytesMax: {
    names: ["set-max-listpack-value"],
    live: liveMemory(0, INT_MAX),
    start: 64,
  },
  // The size above which a HyperLogLog changes from the sparse to the dense encoding.
  sparseSketchBytesMax: {
    names: ["hll-sparse-max-bytes"],
    live: liveMemory(0, LONG_MAX),
    start: 3000,
  },
  // The thresholds by which OBJECT ENCODING reports a sorted set as a listpack.
  zsetListpackMembersMax: {
    names: ["zset-max-listpack-entries", "zset-max-ziplist-entries"],
    live: liveNumber(0, INT_MAX),
    start: 128,
  },
  zsetListpackBytesMax: {
    names: ["zset-max-listpack-value", "zset-max-ziplist-value"],
    live: liveMemory(0, INT_MAX),
    start: 64,
  },
  // The defaults of XCFGSET.
  dedupDurationS: { names: ["stream-idmp-duration"], live: liveTime("s", 1, 86_400), start: 100 },
  dedupRecordsMax: { names: ["stream-idmp-maxsize"], live: liveNumber(1, 10_000), start: 100 },
  /** Not a setting: 1 once all workers listen, which may be long before the data is loaded. */
  isListening: { names: [], live: liveNumber(0, 1), start: 0 },
  /** Not a setting: 1 once the server waits for the proxy's answers in order to stop. */
  isDraining: { names: [], live: liveNumber(0, 1), start: 0 },
  // The soft limit of `client-output-buffer-limit` for normal clients. 0 disables it.
  clientOutputSoftBytes: { names: [], live: liveNumber(0, LONG_MAX), start: 0 },
  clientOutputSoftS: { names: [], live: liveNumber(0, INT_MAX), start: 0 },
  // The hard and soft limits for Pub/Sub clients.
  subscriberOutputBytesMax: { names: [], live: liveNumber(0, LONG_MAX), start: 33_554_432 },
  subscriberOutputSoftBytes: { names: [], live: liveNumber(0, LONG_MAX), start: 8_388_608 },
  subscriberOutputSoftS: { names: [], live: liveNumber(0, INT_MAX), start: 60 },
} as const;
