// Bugs that the cluster tests must detect, as patches to the built code. child/bug-register.mjs applies one of them.

/** The built code has no spaces between tokens, but may break a line there. A space in `pattern` stands for that. */
const code = (pattern) => new RegExp(pattern.source.replaceAll(' ', '\\s*'));

/** Each is a pattern and its replacement. bug-patches.integration.test.ts checks that all of them still apply. */
export const BUGS = {
  /** A leader serves reads without checking its lease. */
  'lease unchecked': [code(/(const found\d* =) [^;]*\. leaseRead\( (read\d*) \) ;/), '$1 { value: $2() };'],
  /** One replica's acknowledgement counts as a majority, for entries and for heartbeats. */
  'majority of one': [
    code(/return scratch\d*\[ count\d* >> 1 \]/),
    'return acked(voters[0]) === undefined ? 0 : Math.max(...voters.map((id) => acked(id) ?? 0))',
  ],
  /** A retry is applied as if it were new. */
  'retries forgotten': [code(/client\d* \?\. outcomes \. get\( sequence\d* \) \?\? (this \. inheritance)/), '$1'],
  /** All replicas acknowledge the puts of every 20th entry without applying them. */
  'writes dropped': [code(/storage \. stagePut\( group\d* , operation\d* \. key ,/), 'if (index % 20 !== 0) $&'],
  /** A participant discards some parts of transactions that have committed. */
  'commits discarded': [code(/\. set\( (part\d*) , (commits\d*) \)/), '.set($1, $2 && $1.index % 5 !== 0)'],
  /** Some keys expire without an event. */
  'expiries unreported': [code(/if \( (expiresAtMs <= [^|;]*horizonBeforeMs)/), 'if (expiresAtMs % 3 === 0 || $1'],
  /** A transaction's check accepts any version with the expected term. */
  'checks mistaken': [
    code(/(\w+\. term === check\d*\. version\. term) && \w+\. index === check\d*\. version\. index/),
    '$1',
  ],
  /** A conditional write accepts any version with the expected term. */
  'versions mistaken': [code(/(\w+\. term === ifVersion\. term) && \w+\. index === ifVersion\. index/), '$1'],
};
