// The order of versions, and their text form as the CLI, the REST API and the other SDKs write it.
import { toVersion } from './checks.js';
import type { Version, VersionLike } from './types.js';

/**
 * Converts a version as any SDK, route or command serializes it, including an ETag.
 *
 * @throws NoriError `INVALID_ARGUMENT`
 */
export const parseVersion = (version: VersionLike): Version => toVersion(version ?? (null as never), 'The argument')!;

/** Orders two versions of one key, or two fencing tokens: negative if `a` is older, 0 if equal, positive if newer. */
export const compareVersions = (a: VersionLike, b: VersionLike): number => {
  const first = parseVersion(a);
  const second = parseVersion(b);
  return first.term - second.term || first.index - second.index;
};

/** Returns the text form of a version: term and index, as in `3.14`. */
export const formatVersion = (version: VersionLike): string => {
  const { term, index } = parseVersion(version);
  return `${term}.${index}`;
};
