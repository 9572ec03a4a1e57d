// The submission and completion queues of an io_uring instance. See io_uring_setup(2) for the
// structures.
import {
  addressOf,
  checked,
  EAGAIN,
  EBUSY,
  EINTR,
  ENOMEM,
  errno,
  type Libc,
  storeLong,
  systemError,
} from "../libc.ts";
import { platform } from "../platform.ts";

const SYS_SETUP = 425, SYS_ENTER = 426, SYS_REGISTER = 427;

const SETUP_SUBMIT_ALL = 1 << 7, SETUP_TASKRUN_FLAG = 1 << 9, SETUP_SINGLE_ISSUER = 1 << 12;
/**
 * The kernel completes operations the next time this thread enters the kernel, without interrupting
 * it. DEFER_TASKRUN is not used: with it, some kernels signal the eventfd only after an RCU grace
 * period, about 12 ms.
 */
const SETUP_COOP_TASKRUN = 1 << 8;
/**
 * Places the queues in buffers that we allocate. Queues that the kernel maps could only be accessed
 * through Deno's pointer API, which is not permitted. Needs Linux 6.5.
 */
const SETUP_NO_MMAP = 1 << 14;
const ENTER_GETEVENTS = 1, ENTER_REGISTERED_RING = 16;
/**
 * Without this flag, Linux counts a thread that waits for its sockets as waiting for a disk. Needs
 * Linux 6.15.
 */
const FEATURE_NO_IOWAIT = 1 << 17, ENTER_NO_IOWAIT = 1 << 7;
const POLLIN = 1;
const REGISTER_EVENTFD = 4, REGISTER_RING_FDS = 20;
const SQ_CQ_OVERFLOW = 2, SQ_TASKRUN = 4, CQ_EVENTFD_DISABLED = 1;

/** Words of `struct io_uring_params`. */
const PARAMS = {
  words: 30,
  sqEntries: 0,
  cqEntries: 1,
  flags: 2,
  features: 5,
  sqHead: 10,
  sqTail: 11,
  sqFlags: 14,
  sqArray: 16,
  entriesAddress: 18,
  cqHead: 20,
  cqTail: 21,
  cqes: 25,
  cqFlags: 26,
  ringsAddress: 28,
} as const;
const SQE_WORDS = 16, CQE_WORDS = 4;
/** An upper bound on the words that the ring's counters and flags take before the completions. */
const RINGS_HEAD_WORDS = 256;

/**
 * The buffers of all queues. They are never freed, because the kernel writes to them for as long as
 * the thread lives.
 */
const queueBuffers: ArrayBuffer[] = [];

const { isWeaklyOrdered } = platform;

export interface UringOptions {
  /** The size of the submission queue, a power of two. */
  readonly entryCount: number;
  /** For tests: waits as on a kernel before 6.15. */
  readonly lacksNoIowait?: boolean;
}

export class UringQueues {
  /** The number of submission entries that the kernel has not consumed yet. */
  queuedCount = 0;
  /** The user data and the result of the completion that `next()` took. */
  userData = 0;
  result = 0;

  readonly #libc: Libc;
  /** The registered index of the ring, which saves a descriptor lookup in each call. */
  readonly #index: number;
  readonly #enterFlags: number;
  /**
   * A `struct pollfd` with which to wait for the ring on kernels that count a wait in
   * `io_uring_enter()` as iowait. Null on other kernels.
   */
  readonly #pollFd: Int32Array<ArrayBuffer> | null = null;
  readonly #rings: Int32Array;
  readonly #entries: Uint32Array;
  readonly #entryCount: number;
  readonly #completionMask: number;
  // Word offsets in `#rings`.
  readonly #sqTailAt: number;
  readonly #sqFlagsAt: number;
  readonly #cqHeadAt: number;
  readonly #cqTailAt: number;
  readonly #cqFlagsAt: number;
  readonly #cqesAt: number;
  #sqTail = 0;
  #cqHead = 0;

  /** Throws if the kernel lacks or forbids io_uring. */
  constructor(libc: Libc, eventFd: number, { entryCount, lacksNoIowait }: UringOptions) {
    const params = new Uint32Array(PARAMS.words);
    params[PARAMS.flags] = SETUP_SUBMIT_ALL | SETUP_TASKRUN_FLAG | SETUP_SINGLE_ISSUER |
      SETUP_COOP_TASKRUN | SETUP_NO_MMAP;
    // There are twice as many completions as entries, and one index word per entry.
    const rings = pageAligned(libc, RINGS_HEAD_WORDS + entryCount * (2 * CQE_WORDS + 1));
    this.#rings = new Int32Array(rings.buffer, rings.byteOffset, rings.length);
    this.#entries = pageAligned(libc, entryCount * SQE_WORDS);
    storeLong(params, PARAMS.ringsAddress, addressOf(rings));
    storeLong(params, PARAMS.entriesAddress, addressOf(this.#entries));
    const fd = checked("io_uring_setup", libc.io_uring_setup(SYS_SETUP, entryCount, params));
    const hasNoIowait = !lacksNoIowait && (params[PARAMS.features] & FEATURE_NO_IOWAIT) !== 0;
    this.#enterFlags = ENTER_GETEVENTS | ENTER_REGISTERED_RING |
      (hasNoIowait ? ENTER_NO_IOWAIT : 0);
    try {
      const register = (what: number, argument: Int32Array<ArrayBuffer>) =>
        checked("io_uring_register", libc.io_uring_register(SYS_REGISTER, fd, what, argument, 1));
      register(REGISTER_EVENTFD, Int32Array.of(eventFd));
      const update = Int32Array.of(-1, 0, fd, 0);
      register(REGISTER_RING_FDS, update);
      this.#index = update[0];
      if (!hasNoIowait) this.#pollFd = Int32Array.of(fd, POLLIN);
    } finally {
      // The descriptor is needed only for `poll()`, because the ring's registration keeps the ring
      // open.
      if (this.#pollFd === null) libc.close(fd);
    }
    this.#libc = libc;
    this.#entryCount = entryCount;
    this.#completionMask = params[PARAMS.cqEntries] - 1;
    this.#sqTailAt = params[PARAMS.sqTail] >> 2;
    this.#sqFlagsAt = params[PARAMS.sqFlags] >> 2;
    this.#cqHeadAt = params[PARAMS.cqHead] >> 2;
    this.#cqTailAt = params[PARAMS.cqTail] >> 2;
    this.#cqFlagsAt = params[PARAMS.cqFlags] >> 2;
    this.#cqesAt = params[PARAMS.cqes] >> 2;
    for (let i = 0; i < entryCount; i++) this.#rings[(params[PARAMS.sqArray] >> 2) + i] = i;
    // Try `io_uring_enter()` now, because a seccomp filter may forbid it but allow the other calls.
    this.enter(false);
  }

  get isFull(): boolean {
    return this.queuedCount === this.#entryCount;
  }

  /**
   * Queues an entry. The queue must not be full. `head` is the entry's first word: opcode, flags
   * and priority.
   */
  push(
    head: number,
    fd: number,
    address: number,
    length: number,
    flags: number,
    userData: number,
  ): void {
    const entries = this.#entries, at = (this.#sqTail & (this.#entryCount - 1)) * SQE_WORDS;
    entries[at] = head;
    entries[at + 1] = fd;
    storeLong(entries, at + 4, address);
    entries[at + 6] = length;
    entries[at + 7] = flags;
    entries[at + 8] = userData;
    this.#sqTail = (this.#sqTail + 1) | 0;
    this.queuedCount++;
  }

  /**
   * Submits the queued entries and collects completions. A signal or a lack of kernel memory may
   * leave some queued.
   */
  enter(waits: boolean): void {
    if (this.#pollFd === null || !waits) return this.#enter(waits);
    this.#enter(false);
    if (this.queuedCount > 0 || this.hasCompletions) return;
    // If the poll fails, the caller finds no completion and calls again.
    this.#libc.poll(this.#pollFd, 1, -1);
  }

  #enter(waits: boolean): void {
    this.#rings[this.#sqTailAt] = this.#sqTail;
    const submitted = this.#libc.io_uring_enter(
      SYS_ENTER,
      this.#index,
      this.queuedCount,
      waits ? 1 : 0,
      this.#enterFlags,
      0n,
      0n,
    );
    if (submitted >= 0) {
      this.queuedCount -= submitted;
      return;
    }
    const error = errno();
    if (error !== EINTR && error !== EAGAIN && error !== EBUSY && error !== ENOMEM) {
      throw systemError("io_uring_enter", error);
    }
  }

  /** Takes the next completion into `userData` and `result`. Returns false if there is none. */
  next(): boolean {
    const rings = this.#rings, head = this.#cqHead;
    // Kernel threads may add completions concurrently, so the tail is loaded with acquire ordering,
    // and the head is stored with release ordering.
    const tail = isWeaklyOrdered ? Atomics.load(rings, this.#cqTailAt) : rings[this.#cqTailAt];
    if (head === tail) return this.#takeOverflow();
    const at = this.#cqesAt + (head & this.#completionMask) * CQE_WORDS;
    this.userData = rings[at];
    this.result = rings[at + 2];
    this.#cqHead = (head + 1) | 0;
    if (isWeaklyOrdered) Atomics.store(rings, this.#cqHeadAt, this.#cqHead);
    else rings[this.#cqHeadAt] = this.#cqHead;
    return true;
  }

  /**
   * Fetches the completions that found the queue full, which the kernel keeps until the next
   * `io_uring_enter()`. Returns whether it took one.
   */
  #takeOverflow(): boolean {
    if ((this.#rings[this.#sqFlagsAt] & SQ_CQ_OVERFLOW) === 0) return false;
    this.#enter(false);
    return Atomics.load(this.#rings, this.#cqTailAt) !== this.#cqHead && this.next();
  }

  /** Whether `enter()` or `next()` would find a completion. */
  get hasCompletions(): boolean {
    const rings = this.#rings;
    return (Atomics.load(rings, this.#sqFlagsAt) & (SQ_TASKRUN | SQ_CQ_OVERFLOW)) !== 0 ||
      Atomics.load(rings, this.#cqTailAt) !== this.#cqHead;
  }

  /** Whether completions signal the eventfd. */
  set signals(isOn: boolean) {
    Atomics.store(this.#rings, this.#cqFlagsAt, isOn ? 0 : CQ_EVENTFD_DISABLED);
  }
}

function pageAligned(libc: Libc, wordCount: number): Uint32Array {
  const pageBytes = libc.getpagesize(), buffer = new ArrayBuffer(wordCount * 4 + 2 * pageBytes);
  queueBuffers.push(buffer);
  return new Uint32Array(
    buffer,
    pageBytes - addressOf(new Uint8Array(buffer)) % pageBytes,
    wordCount,
  );
}
