// The resident memory of a server, from /proc.
import type { RunningServer } from "./server.ts";

export function statusMib(
  { pid }: Pick<RunningServer, "pid">,
  field: "VmHWM" | "RssFile" | "RssAnon",
): number {
  const status = Deno.readTextFileSync(`/proc/${pid}/status`);
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(status)![1]) / 1024;
}

/** Makes VmHWM start again from the current RSS. */
export function resetPeak({ pid }: RunningServer): void {
  Deno.writeTextFileSync(`/proc/${pid}/clear_refs`, "5");
}

/** Returns the peak RSS since `resetPeak()`, without the mapped files, such as the executable. */
export function anonymousPeakMib(server: RunningServer): number {
  return statusMib(server, "VmHWM") - statusMib(server, "RssFile");
}
