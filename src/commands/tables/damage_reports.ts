// Reports the damage that a read has found to the tables' manager.
import { resultOf, type WaitingWork } from "../../runtime/pacing.ts";
import { TableError } from "../../table_format/table_error.ts";
import type { Services } from "../services.ts";
import { askManagerOnce } from "./manager_requests.ts";

/** With `mayWait`, it returns once TABLE.INFO shows the damage on every worker. */
export function* reportDamage(
  services: Services,
  { fileName }: { readonly fileName: string },
  mayWait: boolean,
): WaitingWork {
  if (services.versionMemory.badPagesOf(fileName) > 0) return;
  // The scrub finds what a failed request leaves out.
  const reported = askManagerOnce(services, "noteBadPage", fileName).catch(TableError.from);
  if (mayWait) yield* resultOf(reported);
}
