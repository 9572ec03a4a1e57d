// The format levels of a cluster. Each level allows data that the releases before it cannot hold.
//
// A cluster writes at one of two levels: the previous release's, so that it can still go back, or
// the latest, once an operator says so. Data of all lower levels is read, and the next primary
// raises it to the previous release's. A standalone server always writes the latest formats.

/** The level of a log or a backup that names none. */
export const FIRST_FORMAT_LEVEL = 1;
/** The only earlier release whose nodes may share a cluster with this one's. */
export const PREVIOUS_RELEASE = "0.13.0";
/** The highest level of that release, which no release before it supports. */
export const PREVIOUS_FORMAT_LEVEL = 8;
/** From this level on, a cluster has tables as files, which an earlier release would delete from JetStream. */
export const TABLES_LEVEL = 8;
export const LATEST_FORMAT_LEVEL: number = TABLES_LEVEL;
