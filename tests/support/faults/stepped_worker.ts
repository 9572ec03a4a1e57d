// The entry point of any thread of `stepped_server.ts`.
import { stepClock } from "./stepped_clock.ts";

const scope = self as unknown as { onmessage: (event: MessageEvent) => void };
const { searchParams } = new URL(import.meta.url);
stepClock(searchParams.get("step")!);
// Messages that arrive before the real entry point listens.
const early: MessageEvent[] = [];
scope.onmessage = (event) => early.push(event);
await import(searchParams.get("run")!);
for (const event of early) scope.onmessage(event);
