// What the checks of old entries need of a worker and of a request.
import type { Api } from "../apis/api.ts";
import type { ProxyStatistics } from "../outcomes/proxy_statistics.ts";
import type { BufferBudget } from "../resources/buffer_budget.ts";
import type { RequestPacer } from "../resources/request_pacer.ts";
import type { SharedSet } from "../resources/shared_set.ts";
import type { EntryVersions, VersionedRequest } from "../versions/request_version.ts";
import type { VectorMarks } from "../versions/vector_marks.ts";
import type { VersionParts } from "../versions/version_parts.ts";
import type { AuditSchedule } from "./audit_schedule.ts";
import type { CheckRecords } from "./check_records.ts";
import type { WarrantyClock } from "./warranty_clock.ts";
import type { Renewals } from "./renewals.ts";
import type { Retention } from "./retention.ts";
import type { TextOpenings } from "./text_openings.ts";

export interface CheckParts extends VersionParts {
  readonly versions: EntryVersions & { readonly marks: VectorMarks };
  readonly clock: WarrantyClock;
  readonly retention: Retention;
  readonly renewals: Renewals;
  readonly records: CheckRecords;
  /** The words of scope_state.ts. */
  readonly scopeWords: Float64Array;
  /** The entries whose matches have been counted towards a warranty. */
  readonly countedEntries: SharedSet;
  readonly openings: TextOpenings;
  readonly audits: AuditSchedule;
  readonly budget: BufferBudget;
  readonly statistics: ProxyStatistics;
  readonly pacer: RequestPacer;
  logError(error: unknown): void;
}

export interface CheckedRequest extends VersionedRequest {
  readonly api: Api;
  readonly isListed: boolean;
  /** The age from which its entries need a warranty, or 0. */
  readonly revalidateMs: number;
}
