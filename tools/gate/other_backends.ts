// Finds the I/O back ends on which the TCP tests can be repeated.
import { UringPoller } from "../../src/runtime/io/uring_poller.ts";
import { bindLibc, boundLibc, O_CLOEXEC } from "../../src/runtime/libc.ts";

/** Returns those that work here, other than the default. Containers often forbid io_uring. */
export function findOtherBackends(): string[] {
  if (bindLibc() !== null) return [];
  try {
    new UringPoller(boundLibc()!, boundLibc()!.eventfd(0, O_CLOEXEC));
    return ["epoll", "runtime"];
  } catch {
    return ["runtime"];
  }
}
