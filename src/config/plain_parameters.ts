// Settings that CONFIG SET changes for all threads, and that are no flags; it holds no value.
import { SLOW_LOG_ENTRIES_MAX } from "../limits.ts";
import { INT_MAX, liveChoice, liveMemory, liveNumber, LONG_MAX } from "./value_kinds.ts";

/** By the name in `Settings`: names for CONFIG, kind, and the value at the start, which is Redis's. */
export const WITHOUT_FLAG = {
  /** In µs; below 0: none. */
  slowLogSlowerThanUs: {
    names: ["slowlog-log-slower-than"],
    live: liveNumber(-1, LONG_MAX),
    start: 10_000,
  },
  slowLogEntriesMax: {
    names: ["slowlog-max-len"],
    live: liveNumber(0, SLOW_LOG_ENTRIES_MAX),
    start: 128,
  },
  /** Entries of ACL LOG. */
  denialsMax: { names: ["acllog-max-len"], live: liveNumber(0, LONG_MAX), start: 128 },
  /** Whether new users, and those that are reset, may use all channels. */
  newUsersHaveChannels: {
    names: ["acl-pubsub-default"],
    live: liveChoice(["resetchannels", "allchannels"], {}, ["allchannels", "resetchannels"]),
    start: 0,
  },
  /** 0: LATENCY keeps no events. */
  latencyThresholdMs: {
    names: ["latency-monitor-threshold"],
    live: liveNumber(0, LONG_MAX),
    start: 0,
  },
  /** How long a script may run; 0, and what is beyond `SCRIPT_MS_MAX`, stand for that. */
  scriptMsMax: {
    names: ["busy-reply-threshold", "lua-time-limit"],
    live: liveNumber(0, LONG_MAX),
    start: 5000,
  },
  /** Keys that clients may have copies of before some of them are told that theirs have changed; 0: no limit. */
  trackedKeysMax: {
    names: ["tracking-table-max-keys"],
    live: liveNumber(0, LONG_MAX),
    start: 1_000_000,
  },
  // What OBJECT ENCODING calls a hash, under the names since Redis 7 and before.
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
  // The same of a set: as numbers in order, and as a list.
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
  // From which length on a HyperLogLog has all its registers.
  sparseSketchBytesMax: {
    names: ["hll-sparse-max-bytes"],
    live: liveMemory(0, LONG_MAX),
    start: 3000,
  },
  // And of a sorted set.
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
  dedupDurationS: { names: ["stream-idmp-duration"], live: liveNumber(1, 86_400), start: 100 },
  dedupRecordsMax: { names: ["stream-idmp-maxsize"], live: liveNumber(1, 10_000), start: 100 },
  /** Not a setting: 1 once the eviction of a queue has been logged. */
  hasEvictedQueue: { names: [], live: liveNumber(0, 1), start: 0 },
  // Parts of client-output-buffer-limit: past so many unread bytes for so long a client is dropped too; 0: no such limit.
  clientOutputSoftBytes: { names: [], live: liveNumber(0, LONG_MAX), start: 0 },
  clientOutputSoftS: { names: [], live: liveNumber(0, INT_MAX), start: 0 },
  // The same for clients that listen to channels.
  subscriberOutputBytesMax: { names: [], live: liveNumber(0, LONG_MAX), start: 33_554_432 },
  subscriberOutputSoftBytes: { names: [], live: liveNumber(0, LONG_MAX), start: 8_388_608 },
  subscriberOutputSoftS: { names: [], live: liveNumber(0, INT_MAX), start: 60 },
} as const;
