// CPU time of the calling thread. Unlike elapsed time, it does not grow when the machine is busy.

import process from "node:process";

export function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}
