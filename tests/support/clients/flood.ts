// Starts a client that floods a server from another thread.

export interface FloodOrder {
  readonly port: number;
  readonly request: Uint8Array;
  readonly times: number;
  /** The length of each reply. */
  readonly replyBytes: number;
}

/** Sends the request repeatedly without waiting. Resolves when all replies have arrived. */
export async function flood(order: FloodOrder): Promise<void> {
  const worker = new Worker(new URL("./flood_worker.ts", import.meta.url), { type: "module" });
  try {
    await new Promise<void>((resolve, reject) => {
      worker.onmessage = () => resolve();
      worker.onerror = (event) => {
        event.preventDefault();
        reject(new Error(event.message));
      };
      worker.postMessage(order);
    });
  } finally {
    worker.terminate();
  }
}
