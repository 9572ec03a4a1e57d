// The global scope of a thread, typed by the messages that it receives and sends.

export interface WorkerScope<Received, Sent> {
  onmessage: ((event: MessageEvent<Received>) => void) | null;
  postMessage(message: Sent): void;
}
