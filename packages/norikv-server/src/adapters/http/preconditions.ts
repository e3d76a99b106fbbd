// Evaluates If-Match and If-None-Match according to RFC 9110, sections 13.1 and 13.2.2. A key's entity tag is its
// quoted version. Keys have no modification date, so date conditions are ignored.
import type { Version } from '../../domain/kv/version.js';
import { formatVersion, parseVersion } from './version-text.js';

interface Tag {
  readonly isWeak: boolean;
  readonly text: string;
}

/** The value of one header. `*` matches any version. */
export type Tags = '*' | readonly Tag[];

const LIST = /^[,\s]*(?:(?:W\/)?"[^"]*"\s*(?:,[,\s]*|$))+$/i;
const TAG = /(W\/)?"([^"]*)"/gi;

/** Parses If-Match or If-None-Match. Returns undefined if the value is malformed. */
export const parseTags = (header: string): Tags | undefined => {
  const text = header.trim();
  if (text === '*') return '*';
  if (!LIST.test(text)) return undefined;
  return Array.from(text.matchAll(TAG), ([, weak, tag]) => ({ isWeak: weak !== undefined, text: tag! }));
};

const names = (tags: Tags, version: Version | undefined, comparison: 'weak' | 'strong'): boolean => {
  if (version === undefined) return false;
  if (tags === '*') return true;
  const text = formatVersion(version);
  return tags.some((tag) => tag.text === text && (comparison === 'weak' || !tag.isWeak));
};

export interface Preconditions {
  readonly ifMatch: Tags | undefined;
  readonly ifNoneMatch: Tags | undefined;
}

/** Returns the first header that fails for `version`, which is undefined for a missing key. */
export const failedHeader = (
  { ifMatch, ifNoneMatch }: Preconditions,
  version: Version | undefined,
): 'If-Match' | 'If-None-Match' | undefined => {
  if (ifMatch !== undefined && !names(ifMatch, version, 'strong')) return 'If-Match';
  return ifNoneMatch !== undefined && names(ifNoneMatch, version, 'weak') ? 'If-None-Match' : undefined;
};

/** Returns the version if `tags` is a single strong tag that holds one. */
export const onlyVersion = (tags: Tags): Version | undefined => {
  const version = tags !== '*' && tags.length === 1 ? parseVersion(tags[0]!.text) : undefined;
  return names(tags, version, 'strong') ? version : undefined;
};
