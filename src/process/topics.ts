// What messages between workers are about: the numbers that they carry in an inbox. Each has one listener.
export const TOPIC = {
  /** A question that its sender awaits an answer to. */
  question: 1,
  answer: 2,
  /** What clients run, for those in MONITOR mode. */
  monitorLines: 3,
  /** What clients publish. */
  messages: 4,
  /** What was run for a client that waits. */
  served: 5,
  /** SWAPDB: clients that wait for keys mean other ones now. */
  databases: 6,
  /** A new connection that another worker passes on. */
  connection: 7,
  /** CLIENT PAUSE or the cache rules have changed. */
  settings: 8,
} as const;
