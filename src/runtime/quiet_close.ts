// Closing of a file or socket that may have failed, or may be closed already.

export function closeQuietly(resource: { close(): void } | null | undefined): void {
  try {
    resource?.close();
  } catch {
    // Nothing more can be done with it.
  }
}
