const DATE_MS_MAX = 8.64e15;

/** Formats when a key expires, as ISO 8601 in UTC. */
export const expiryText = (expiresAtMs: number | undefined): string =>
  // biome-ignore lint/style/noRestrictedGlobals: it only formats, and reads no clock
  expiresAtMs ? new Date(Math.min(expiresAtMs, DATE_MS_MAX)).toISOString() : 'never';
