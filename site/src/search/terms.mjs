// How text becomes terms, in the index and in a query.
import { stemmer } from 'stemmer';

/** The options of the index, which has one entry per section. */
export const INDEX = {
  fields: ['title', 'titles', 'text', 'definitions'],
  storeFields: ['title', 'titles'],
  /** @type {(text: string) => string[]} Underscores do not split, so an error code or a metric is one term. */
  tokenize: (text) => text.split(/[^\p{L}\p{N}_]+/u).filter(Boolean),
  /** @type {(word: string) => string} Results highlight the stem, so "retries" becomes "retr", not "retri". */
  processTerm: (word) => stemmer(word).replace(/(?<=...)i$/, ''),
};

/** @type {(text: string) => string[]} */
export const termsOf = (text) => INDEX.tokenize(text).map(INDEX.processTerm);
