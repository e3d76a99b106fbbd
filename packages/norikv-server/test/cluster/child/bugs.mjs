// Bugs that the cluster tests must detect, as patches to the built code. child/bug-loader.mjs applies one of them.

/** Each is a pattern and its replacement. bug-patches.integration.test.ts checks that all of them still apply. */
export const BUGS = {
  /** A leader serves reads without checking its lease. */
  'lease unchecked': [/const found = [^;]*\.leaseRead\((read\d*)\);/, 'const found = { value: $1() };'],
  /** One replica's acknowledgement counts as a majority, for entries and for heartbeats. */
  'majority of one': [
    /return scratch\d*\[count >> 1\];/,
    'return acked(voters[0]) === undefined ? 0 : Math.max(...voters.map((id) => acked(id) ?? 0));',
  ],
  /** A retry is applied as if it were new. */
  'retries forgotten': [
    'const found = client?.outcomes.get(sequence) ?? this.inheritance',
    'const found = this.inheritance',
  ],
  /** All replicas acknowledge the puts of every 20th entry without applying them. */
  'writes dropped': [/storage\.stagePut\(group, operation\.key,/, 'if (index % 20 !== 0) $&'],
  /** A participant discards some parts of transactions that have committed. */
  'commits discarded': [/\.set\(part, commits\)/, '.set(part, commits && part.index % 5 !== 0)'],
  /** Some keys expire without an event. */
  'expiries unreported': [/if \((expiresAtMs <= [^|]*horizonBeforeMs)/, 'if (expiresAtMs % 3 === 0 || $1'],
  /** A transaction's check accepts any version with the expected term. */
  'checks mistaken': [/(\w+\.term === check\d*\.version\.term) && \w+\.index === check\d*\.version\.index/, '$1'],
  /** A conditional write accepts any version with the expected term. */
  'versions mistaken': [/(\w+\.term === ifVersion\.term) && \w+\.index === ifVersion\.index/, '$1'],
};
