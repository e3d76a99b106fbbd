// Removals of the parts of rules 9 and 23 that concern raised limits and the inherited table. See directed-mutants.ts.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const inherited = testsOf('domain/dedup/inherited-table');
const TABLE = 'domain/dedup/dedup-table';

export const ONLY_GROUP_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'raised-limits-not-restored',
    inherited('the golden entry'),
    'A replica that restarts evicts by the ordinary limits.',
    patch(
      'core/state-machine/group-state-machine',
      '#decode(group, from, RAISED_LIMITS)',
      '#decode(group, from, MULTI_SHARD_LIMITS)',
    ),
  ),
  directed(
    'inherited-table-ignored',
    inherited('every new group returns'),
    'A new group applies a write again that the split group has applied.',
    patch(TABLE, '(sequence) ?? this.inheritance?.table.responseTo(identity, timeMs);', '(sequence);'),
  ),
  directed(
    'evicted-clients-not-inherited',
    inherited('responds like the original'),
    'A new group applies the duplicate of a client that the split group has evicted.',
    patch(TABLE, 'floor: 0, evictedSequence,', 'floor: 0, evictedSequence: 0,'),
  ),
  directed(
    'inherited-write-reissued',
    inherited('not reissued as overtaken'),
    'A leader reissues a write whose result the split group has evicted.',
    patch(TABLE, ' ?? inherited ?? ', ' ?? '),
  ),
  directed(
    'inheritance-leaves-no-watermark',
    inherited('of known and unknown clients'),
    'After the retention, a new group applies the retry of an unknown client.',
    patch(TABLE, 'this.forgetUntil(sinceMs);', ''),
  ),
  directed(
    'known-client-keeps-its-watermark',
    inherited('of known and unknown clients'),
    'After the retention, a new group applies the retry of a client that has written since.',
    patch(TABLE, 'of this.#clients.values()) client.watermarkMs', 'of []) client.watermarkMs'),
  ),
  directed(
    'evicted-outcomes-keep-their-watermark',
    inherited('for one that was never applied'),
    'After the retention, a leader reissues an inherited write.',
    patch(TABLE, 'this.recent?.raiseWatermark(watermarkMs);', ''),
  ),
  directed(
    'jump-ends-the-inheritance',
    inherited('a jump of the clock'),
    'A clock that jumps ahead drops the inherited table while duplicates are in flight.',
    patch(TABLE, '{ table, sinceMs: timeMs, ', '{ table, sinceMs: this.inheritanceDueMs, '),
  ),
  directed(
    'inherited-table-deleted-under-a-snapshot',
    inherited('not under a snapshot'),
    'A flush deletes the inherited table while a snapshot that needs it is installed.',
    patch('core/store/durability-tracker', 'this.#installing.size > 0 || ', ''),
  ),
];
