// Versions in headers, queries and the command line: `term.index`.
import type { Version } from '../../domain/kv/version.js';

const SHAPE =
  /^(?:(\d+)\.(\d+)|\[ *(\d+) *, *(\d+) *\]|\{ *term *: *(\d+) *, *index *: *(\d+) *\}|\{ *index *: *(\d+) *, *term *: *(\d+) *\})$/;

/** `term.index`. */
export const formatVersion = ({ term, index }: Version): string => `${term}.${index}`;

/** Parses `term.index`, or a version in the JSON of any SDK. Returns undefined if the text is malformed. */
export const parseVersion = (text: string): Version | undefined => {
  const match = SHAPE.exec(text.replace(/"([\w.]+)"|\s/g, ' $1 ').trim());
  const parts = match?.slice(1).filter(Boolean).map(Number);
  if (!parts?.every(Number.isSafeInteger)) return undefined;
  const [term, index] = (match![7] ? parts.reverse() : parts) as [number, number];
  return { term, index };
};

/** The text of a version in a JSON body. It drops nested values, which could overflow the stack. */
export const versionJson = (given: unknown): string =>
  JSON.stringify(given, (name, value) => (name !== '' && typeof value === 'object' ? null : value));
