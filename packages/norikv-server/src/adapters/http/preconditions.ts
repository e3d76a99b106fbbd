// If-Match and If-None-Match as RFC 9110 wants them evaluated (sections 13.1 and 13.2.2): `*`, lists, weak tags, both at once. A key's tag is
// its version in quotes. Keys have no dates, so conditions on these do not count.
import type { Version } from '../../domain/kv/version.js';
import { formatVersion, parseVersion } from './version-text.js';

interface Tag {
  readonly isWeak: boolean;
  readonly text: string;
}

/** What one of the headers names: `*` for any version. */
export type Tags = '*' | readonly Tag[];

const LIST = /^(?:(?:W\/)?"[^"]*"\s*(?:,\s*|$))+$/i;
const TAG = /(W\/)?"([^"]*)"/gi;

/** Reads the value of If-Match or If-None-Match; undefined if it is none. */
export const parseTags = (header: string): Tags | undefined => {
  const text = header.trim();
  if (text === '*') return '*';
  if (!LIST.test(text)) return undefined;
  return Array.from(text.matchAll(TAG), ([, weak, tag]) => ({ isWeak: weak !== undefined, text: tag! }));
};

const names = (tags: Tags, version: Version | undefined, isWeakEnough: boolean): boolean => {
  if (version === undefined) return false;
  if (tags === '*') return true;
  const text = formatVersion(version);
  return tags.some((tag) => tag.text === text && (isWeakEnough || !tag.isWeak));
};

/** What must hold of a key's version. */
export interface Preconditions {
  readonly ifMatch: Tags | undefined;
  readonly ifNoneMatch: Tags | undefined;
}

/** The first header that does not hold for a key of this version, or for one that does not exist; undefined: both hold. */
export const failedHeader = (
  { ifMatch, ifNoneMatch }: Preconditions,
  version: Version | undefined,
): 'If-Match' | 'If-None-Match' | undefined => {
  if (ifMatch !== undefined && !names(ifMatch, version, false)) return 'If-Match';
  return ifNoneMatch !== undefined && names(ifNoneMatch, version, true) ? 'If-None-Match' : undefined;
};

/** The only version that `tags` allow, if they are one strong tag that names a version. */
export const onlyVersion = (tags: Tags): Version | undefined =>
  tags !== '*' && tags.length === 1 && !tags[0]!.isWeak ? parseVersion(tags[0]!.text) : undefined;
