// Versions in headers, queries and the command line: `term.index`.
import type { Version } from '../../domain/kv/version.js';

const SHAPE = /^(\d{1,16})\.(\d{1,16})$/;

/** `term.index`. */
export const formatVersion = ({ term, index }: Version): string => `${term}.${index}`;

/** Parses `term.index`. Returns undefined if the text is malformed. */
export const parseVersion = (text: string): Version | undefined => {
  const parts = SHAPE.exec(text);
  if (parts === null) return undefined;
  const version = { term: Number(parts[1]), index: Number(parts[2]) };
  return Number.isSafeInteger(version.term) && Number.isSafeInteger(version.index) ? version : undefined;
};
