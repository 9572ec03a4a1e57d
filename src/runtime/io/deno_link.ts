// The native event loop's connections to Deno's own loop. All of them use undocumented parts of the
// runtime.
import process from "node:process";
import { setImmediate } from "node:timers";
import { runtimeCore } from "../core.ts";
import { EEXIST, errno, F_DUPFD_CLOEXEC, type Libc, O_CLOEXEC } from "../libc.ts";
import { findConnection } from "../received_bytes.ts";
import { EPOLL_CTL_ADD, EPOLL_CTL_DEL, epollControl } from "./epoll_events.ts";
import type { RuntimeLink, WakeUpSources } from "./runtime_link.ts";
import { SocketAddress } from "./socket_address.ts";

/** The handle of `node:net` for a pipe. It can wait for any descriptor that can be read. */
interface PipeHandle {
  readonly fd: number;
  onread: () => void;
  bind(path: string): number;
  readStart(): number;
}

interface LoopCore {
  readonly internalFdSymbol: symbol;
  /** Runs all microtasks and `nextTick` callbacks. Has no effect inside a microtask. */
  runNextTicks(): void;
  getActiveImmediateCount(): number;
}

/**
 * The number of iterations of the runtime's loop that an event on one of its sockets needs to reach
 * JavaScript.
 */
const DRAIN_TURNS = 3;
/** Descriptors that are opened while a thread starts are below this number. */
const STARTUP_FD_MAX = 16_384;
/** Bounds the search for a new connection, to about the time that connecting takes. */
const NEW_FD_DISTANCE_MAX = 256;
/** The same for the search next to the last connection. */
const NEXT_FD_DISTANCE_MAX = 8;

export class DenoLink implements RuntimeLink {
  readonly epollFd: number;
  readonly #core: LoopCore;
  readonly #libc: Libc;
  readonly #timerFd: number;
  readonly #handles: PipeHandle[];
  #immediateCount = 0;
  #drainTurnsLeft = 0;
  #onDrained: () => void = () => {};

  /** Throws if this version of the runtime is not as expected. */
  constructor(libc: Libc, wakeUps: WakeUpSources) {
    const core = runtimeCore as Partial<LoopCore> | null;
    if (
      typeof core?.internalFdSymbol !== "symbol" || typeof core.runNextTicks !== "function" ||
      typeof core.getActiveImmediateCount !== "function"
    ) throw new Error(`Deno ${Deno.version.deno} is not supported`);
    this.#core = core as LoopCore;
    this.#libc = libc;
    this.#timerFd = wakeUps.timerFd;
    this.#handles = [
      whenReadable(libc, wakeUps.eventFd, () => wakeUps.onSignal()),
      whenReadable(libc, wakeUps.timerFd, () => wakeUps.onTimer()),
    ];
    this.epollFd = findEpollOf(libc, this.#handles[1].fd);
  }

  runNextTicks(): void {
    this.#core.runNextTicks();
  }

  afterEvents(callback: () => void): void {
    this.#onDrained = callback;
    this.#drainTurnsLeft = DRAIN_TURNS;
    setImmediate(this.#drain);
  }

  readonly #drain = (): void => {
    if (--this.#drainTurnsLeft > 0) setImmediate(this.#drain);
    else this.#onDrained();
  };

  beginBlocking(): void {
    // This count includes the immediate that is running now.
    this.#immediateCount = this.#core.getActiveImmediateCount();
  }

  hasWork(): boolean {
    return this.#core.getActiveImmediateCount() !== this.#immediateCount;
  }

  detach(conn: Deno.Conn): number {
    const libc = this.#libc;
    const known = (conn as unknown as Record<symbol, unknown>)[this.#core.internalFdSymbol];
    const fd = typeof known === "number" && known >= 0 ? known : this.#findNew(conn);
    if (fd < 0) return -1;
    const own = libc.fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (own < 0) return -1;
    epollControl(libc, this.epollFd, EPOLL_CTL_DEL, fd, 0);
    // Closing `conn` would shut the socket down, so first point its descriptor at something else.
    libc.dup3(this.#timerFd, fd, O_CLOEXEC);
    // The runtime frees its state for the socket only if it can remove the descriptor from its
    // epoll instance.
    epollControl(libc, this.epollFd, EPOLL_CTL_ADD, fd, 0);
    conn.close();
    return own;
  }

  /**
   * Returns the descriptor of a new outgoing connection, which the runtime does not reveal, or −1.
   * It was the lowest unused one, so it is usually just below the one that is now. In a burst it
   * is far below, but next to the descriptor that was found last.
   */
  #findNew({ localAddr, remoteAddr }: Deno.Conn): number {
    if (localAddr.transport !== "tcp" || remoteAddr.transport !== "tcp") return -1;
    const next = findConnection(remoteAddr, [localAddr.port], undefined, NEXT_FD_DISTANCE_MAX);
    if (next >= 0) return next;
    const unused = this.#libc.fcntl(this.#timerFd, F_DUPFD_CLOEXEC, 0);
    if (unused < 0) return -1;
    this.#libc.close(unused);
    return findConnection(remoteAddr, [localAddr.port], unused, NEW_FD_DISTANCE_MAX);
  }

  /** The runtime does not reveal a listener's descriptor, so it is found by its address. */
  detachListener({ addr: { hostname, port } }: Deno.TcpListener): number {
    const libc = this.#libc;
    const address = new SocketAddress(libc);
    for (let fd = 0; fd < STARTUP_FD_MAX; fd++) {
      const found = address.localOf(fd);
      const isWanted = found?.port === port && found.hostname === hostname;
      const own = isWanted ? libc.fcntl(fd, F_DUPFD_CLOEXEC, 0) : -1;
      if (own < 0) continue;
      // The removal fails for a descriptor of another thread.
      if (epollControl(libc, this.epollFd, EPOLL_CTL_DEL, fd, 0) === 0) return own;
      libc.close(own);
    }
    return -1;
  }
}

/**
 * Returns a handle that reads a duplicate of `fd`. Only a process with all permissions may give a
 * handle an existing descriptor. So it gets a socket of its own, which the duplicate then replaces.
 */
function whenReadable(libc: Libc, fd: number, callback: () => void): PipeHandle {
  const { binding } = process as unknown as {
    binding(name: string): { Pipe: new (type: number) => PipeHandle };
  };
  const handle = new (binding("pipe_wrap").Pipe)(0);
  handle.onread = callback;
  // A name that starts with a null byte needs no file.
  const isBound = handle.bind(`\0mayfly-${crypto.randomUUID()}`) === 0;
  if (!isBound || libc.dup3(fd, handle.fd, O_CLOEXEC) < 0 || handle.readStart() !== 0) {
    throw new Error(`Deno ${Deno.version.deno} cannot wait for a descriptor`);
  }
  return handle;
}

/**
 * Returns the epoll instance that has `fd` registered. It is recognised because adding `fd` again
 * fails with EEXIST.
 */
function findEpollOf(libc: Libc, fd: number): number {
  for (let candidate = 0; candidate < STARTUP_FD_MAX; candidate++) {
    // If the candidate is another thread's instance, adding succeeds and must be undone. That
    // thread notices nothing, because no events are requested.
    if (epollControl(libc, candidate, EPOLL_CTL_ADD, fd, 0) === 0) {
      epollControl(libc, candidate, EPOLL_CTL_DEL, fd, 0);
    } else if (errno() === EEXIST) return candidate;
  }
  throw new Error("the runtime's epoll instance was not found");
}
