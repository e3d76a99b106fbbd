// Mistakes that scans and scan indexes could make.
import { type DirectedMutant, directed, lsm, mutant, patch, testsOf, type WorldMutant } from './mutant.js';

export const SCAN_MUTANTS: readonly WorldMutant[] = [
  mutant(
    'scan-skips-key',
    'scans: hosts=5 scansHedged',
    'A page ends behind a key that it has not returned, when two nodes serve the same group (rule 10).',
    patch(
      'core/scan/scan-merge',
      'part.entries.filter(isWithin)',
      'part.entries.filter(isWithin).filter(({ key }) => !parts.some((other) => ' +
        'other.resume && order(other.resume, key) === 0 && other.entries.every((entry) => order(entry.key, key) < 0)))',
    ),
  ),
  mutant(
    'scan-before-read-index',
    'scans',
    'A follower serves a scan before it has applied the read index (rule 10).',
    patch('core/scan/replica-catch-up', 'store.position(group)!.index >= index', 'index >= 0'),
  ),
  mutant(
    'sibling-before-read-index',
    'scans,workers',
    'A worker reads its part without having applied the read indexes that came with the request (rule 10).',
    patch('core/scan/scan-gathering', 'wanted.has(group));', 'wanted.has(group)).map((it) => ({ ...it, index: 0 }));'),
  ),
  mutant(
    'scan-half-a-batch',
    'scans',
    'A scan takes an expired key from the live state, and the other keys of its batch from the cursor (rule 10).',
    patch(
      'core/scan/local-scan-reader',
      'noteDue(): boolean {',
      'async readLive(key) { const { group } = this.#sources[this.cursor.groupAt]; const store = this.#store; ' +
        'await store.reads.commitExpiry(group, this.cursor.expiresAtMs, Infinity); ' +
        'return store.storage.get(group, key); } noteDue(): boolean {',
    ),
    patch(
      'core/scan/scan-merge',
      "} else if (step === 'due') {",
      "} else if (step === 'due') { const live = await local.readLive(key); " +
        'if (live && !page.addRemote({ key, value: live.value, version: live })) return page.last; continue;',
    ),
  ),
  mutant(
    'bad-key-file-hides-its-table',
    'scanIndexes',
    'A scan that meets a bad key block passes over the table instead of reading it (rule 10).',
    lsm(
      'read/merged/merge-source',
      'table.discardScanIndex(keyFile);',
      'table.discardScanIndex(keyFile); return false;',
    ),
  ),
  mutant(
    'bad-key-file-is-damage',
    'scanIndexes',
    'A bad scan index marks its table as damaged (rule 10).',
    lsm(
      'table/scan-index-set',
      'this.listener?.discarded(table);',
      "table.setFileProblem({ error: new Error('bad scan index'), losesKeys: true });",
    ),
  ),
  mutant(
    'scan-index-of-another-table',
    'scanIndexes',
    'A scan index is used without checking that it belongs to its table (rule 10).',
    {
      file: '../nori-sstable/src/keys/scan-index-format.ts',
      find: "throw invalid('it belongs to another table');",
      replace: '',
    },
  ),
];

const scans = testsOf('core/scan/scan-cluster.integration');

export const DIRECTED_SCAN_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'sibling-gives-up-catching-up',
    scans('the sibling stays behind'),
    'A worker reads a group whose read index it has waited for in vain.',
    patch('core/scan/scan-part', 'followable(store, request.indexes ?? [])', '(request.indexes ?? [])'),
  ),
  directed(
    'sibling-acts-as-leader',
    scans('the clock of the sibling is behind'),
    'A worker judges the expiries and locks of a followed group as its leader would.',
    patch('core/scan/scan-part', '    followed,\n', ''),
  ),
  directed(
    'damaged-replica-followed',
    scans('the sibling is damaged'),
    'A scan reads a damaged replica as a follower.',
    patch('core/scan/replica-catch-up', ' && store.damage.of(each.group) === undefined', ''),
  ),
  directed(
    'scan-joins-a-running-round',
    scans('and only among those'),
    'A scan uses read indexes that were requested before it began.',
    patch('core/scan/follower-reads', 'rounds.next = undefined;', ''),
    patch(
      'core/scan/follower-reads',
      'this.#catchUp.wait(indexes);',
      'this.#catchUp.wait(indexes); rounds.next = undefined;',
    ),
  ),
];
