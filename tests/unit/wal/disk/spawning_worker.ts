// Spawns processes in a loop until it is terminated.
declare const self: { postMessage(message: string): void };

self.postMessage("started");
for (;;) new Deno.Command("true").outputSync();
