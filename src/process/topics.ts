// The topics of messages between workers. Each has one listener.
export const TOPIC = {
  /** A request that expects an answer. */
  question: 1,
  answer: 2,
  /** Commands for clients in MONITOR mode. */
  monitorLines: 3,
  /** Published messages. */
  messages: 4,
  /** The result of a command that was run for a blocked client. */
  served: 5,
  /** SWAPDB has changed which keys blocked clients wait for. */
  databases: 6,
  /** A new connection that another worker passes on. */
  connection: 7,
  /** CLIENT PAUSE or the cache rules have changed. */
  settings: 8,
  /** The model proxy's requests for a call that another worker runs, and their replies. */
  proxy: 9,
  /** Periodic tasks have work, so a sleeping ticker must wake up. */
  ticks: 10,
} as const;
