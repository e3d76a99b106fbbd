// The search that runs in the browser. VitePress's search box imports this module in place of MiniSearch.
import MiniSearch from 'minisearch';
import { INDEX, termsOf } from './terms.mjs';
import { STOP_WORDS, SYNONYMS } from './vocabulary.mjs';

/**
 * @typedef {import('minisearch').SearchResult} Result
 * @typedef {{ terms: string[], synonyms: string[][] }} Topic A word or a phrase of a query.
 */

/** The search box shows this many. */
const RESULTS_MAX = 16;
/** How many of them the guides leave to each later tier. */
const RESERVED = 3;
const BOOST = { title: 4, definitions: 4, text: 2, titles: 1 };
const SYNONYM_WEIGHT = 0.6;
/** The weight of a library's pages if the query has its name. Otherwise the server's guides count more. */
const NAMED_LIBRARY_WEIGHT = 2;
/** A section may lack some topics of a query, if it has this share of what the most complete one has. */
const COVERAGE_MIN = 0.6;

const GUIDES = 0;
const INTERNALS = 1;
const LAST = 2;
/** By the first pattern that its address matches, the tier of a page and its weight within that tier. */
const RANKS = [
  [/\/api\/norikv\/|\/docs\/formats\/|CHANGELOG/, LAST, 1],
  [/\/docs\/(architecture|multi-raft|membership|rules|decisions|glossary|release)\.html/, INTERNALS, 1],
  [/\/packages\/nori-(?!testkit)\w+\/(?!test\/|SPEC|TRANSCRIPTS)/, GUIDES, 0.5],
  [/\/(test|bench|packages\/nori-\w+|norikv-protocol)\/|\/clients\/(#|\w+\.html)|CONTRIBUTING|AGENTS/, INTERNALS, 1],
  [/\/(packages|clients|examples|deploy)\/|\/docs\/#/, GUIDES, 0.5],
  [/\/docs\/(cli|configuration|errors|metrics|telemetry|rest-api|sdks\/(?!failures)\w+)\.html/, GUIDES, 0.7],
  [/./, GUIDES, 1],
];

const stopTerms = new Set(termsOf(STOP_WORDS));
/** The longest phrases come first. */
const phrases = Object.entries(SYNONYMS)
  .flatMap(([theirs, ours]) =>
    theirs.split(', ').map((phrase) => ({ terms: termsOf(phrase), synonyms: ours.split(', ').map(termsOf) })),
  )
  .sort((a, b) => b.terms.length - a.terms.length);

/** @type {(terms: string[]) => Topic[]} */
const topicsOf = (terms) => {
  const topics = [];
  for (let at = 0; at < terms.length; at += topics.at(-1).terms.length) {
    const phrase = phrases.find((each) => each.terms.every((term, offset) => term === terms[at + offset]));
    topics.push(phrase ?? { terms: [terms[at]], synonyms: [] });
  }
  const telling = topics.filter(({ terms: [first, second] }) => second !== undefined || !stopTerms.has(first));
  return telling.length > 0 ? telling : topics;
};

/** @type {(index: MiniSearch, topic: Topic) => Result[]} Each section that has the topic, with its best score. */
const find = (index, { terms, synonyms }) => {
  /** @type {(all: string[], options?: import('minisearch').SearchOptions) => Result[]} */
  const withAll = (all, options) =>
    index.search(all.join(' '), {
      combineWith: 'AND',
      boost: BOOST,
      processTerm: (term) => (all.length > 1 && stopTerms.has(term) ? null : term),
      ...options,
    });
  // A phrase counts as much as a word.
  const exact = [terms, ...synonyms].flatMap((all) => {
    const weight = all === terms ? 1 : SYNONYM_WEIGHT;
    return withAll(all).map((result) => ({
      ...result,
      score: (weight * result.score) / result.queryTerms.length ** 2,
    }));
  });
  // An unknown word may be unfinished, or misspelled.
  const found = exact.length > 0 ? exact : withAll(terms, { prefix: true, fuzzy: 0.2 });
  return [...new Map(found.sort((a, b) => a.score - b.score).map((result) => [result.id, result])).values()];
};

/** @type {(index: MiniSearch, topics: Topic[]) => Result[]} A rare topic counts more towards `coverage`. */
const matchesOf = (index, topics) => {
  const sections = new Map();
  for (const found of topics.map((topic) => find(index, topic))) {
    const rarity = Math.log(1 + index.documentCount / found.length);
    for (const result of found) {
      const { score = 0, coverage = 0, match } = sections.get(result.id) ?? {};
      const sum = { score: score + result.score, coverage: coverage + rarity, match: { ...match, ...result.match } };
      sections.set(result.id, { ...result, ...sum });
    }
  }
  const best = Math.max(...Array.from(sections.values(), ({ coverage }) => coverage));
  return [...sections.values()]
    .filter(({ coverage }) => coverage >= COVERAGE_MIN * best)
    .map((result) => ({ ...result, score: result.score * (result.coverage / best) ** 2 }));
};

/** @type {(a: Result, b: Result) => number} */
const byScore = (a, b) => b.score - a.score;

/**
 * Orders sections by tier, and then by score. A page about a topic comes before a section about it, and each further
 * section of a page counts half as much, so that the first results name several pages.
 * @type {(index: MiniSearch, query: string) => Result[]}
 */
const search = (index, query) => {
  const terms = termsOf(query);
  const weighted = matchesOf(index, topicsOf(terms)).map((result) => {
    const [, tier, weight] = RANKS.find(([pattern]) => pattern.test(result.id));
    const isPage = result.titles.length === 0;
    const isAskedFor = isPage && tier === INTERNALS && String(termsOf(result.title)) === String(terms);
    const library = /\/packages\/(nori-\w+)\//.exec(result.id)?.[1];
    const isOfNamedLibrary = library !== undefined && termsOf(library).every((term) => terms.includes(term));
    const score = result.score * (isOfNamedLibrary ? NAMED_LIBRARY_WEIGHT : weight) * (isPage ? 1.5 : 1);
    return { ...result, tier: isAskedFor ? GUIDES : tier, score };
  });
  const earlier = new Map();
  for (const result of weighted.sort(byScore)) {
    const [page] = result.id.split('#');
    result.score /= 2 ** (earlier.get(page) ?? 0);
    earlier.set(page, (earlier.get(page) ?? 0) + 1);
  }
  const tiers = [GUIDES, INTERNALS, LAST].map((tier) => weighted.filter((each) => each.tier === tier).sort(byScore));
  const results = [];
  for (const [at, tier] of tiers.entries()) {
    const later = tiers.slice(at + 1).flatMap((each) => each.slice(0, RESERVED));
    results.push(...tier.slice(0, RESULTS_MAX - results.length - later.length));
  }
  return results;
};

// biome-ignore lint/style/noDefaultExport: it replaces the default export of MiniSearch
export default {
  /** @type {(json: string) => { search(query: string): Result[] }} */
  loadJSON(json) {
    const index = MiniSearch.loadJSON(json, INDEX);
    return { search: (query) => search(index, query) };
  },
};
