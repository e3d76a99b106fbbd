// Mistakes that repair, reused node IDs and the consistency check could make.
import { lsm, mutant, patch, raft, type WorldMutant } from './mutant.js';

export const SELF_REPAIR_MUTANTS: readonly WorldMutant[] = [
  mutant(
    'read-skips-corrupt-table',
    'corruption',
    'A read treats an unreadable table as one that lacks the key, and finds an older value (rule 12).',
    lsm(
      'table/table',
      '? this.reader.get(key, seq, hash, source)',
      '? (() => { try { return this.reader.get(key, seq, hash, source); } catch (e) { if (!e.code) throw e; } })()',
    ),
  ),
  mutant(
    'cursor-skips-corrupt-block',
    'corruption',
    'Scans, compactions and snapshots pass over an unreadable block.',
    lsm('table/table-iterator', 'isDispensable && ((damage) => isDispensable(table, damage))', '() => true'),
  ),
  mutant(
    'repair-from-an-older-state',
    'corruption',
    'A repair installs a state from before the entries that the replica has applied (rule 12).',
    patch(
      'core/integrity/repair-job',
      'this.#client.open(source, paused.appliedIndex)',
      'this.#client.open(source, 0)',
    ),
    patch('adapters/raft/raft-rebuild', 'if (index < appliedIndex()) {', 'if (false) {'),
    raft('multi/snapshot/group-snapshots', ' || index < quiescence.peek.appliedIndex) {', ') {'),
  ),
  mutant(
    'repair-drops-the-log',
    'corruption',
    'A repair discards the entries after the installed state, although the replica has acknowledged them (rule 12).',
    raft('core/raft-core', 'if (r.log.matches(snapshot.index, snapshot.term)) {', 'if (false) {'),
  ),
  mutant(
    'repair-forgets-the-vote',
    'corruption',
    'A repair clears the vote of the current term (rule 12).',
    raft('core/raft-core', 'adoptConfig(this.#r, snapshot);', 'adoptConfig(this.#r, snapshot); this.#r.vote = 0;'),
  ),
  mutant(
    'successor-keeps-replica-id',
    'wipedDisks',
    'An empty node takes over the replica IDs of the member that it replaces (rule 4).',
    patch(
      'domain/cluster/meta-state',
      'if (others.length === replicas.length) return descriptor;',
      'return descriptor;',
    ),
  ),
  mutant(
    'successor-is-initial-replica',
    'wipedDisks',
    'An empty node counts as a blank initial replica, and starts its groups again (rule 4).',
    patch(
      'core/cluster/meta-placement',
      'voters: descriptor.initialReplicas,',
      'voters: descriptor.replicas.map(({ replicaId }) => replicaId),',
    ),
    patch(
      'core/cluster/meta-placement',
      'bootstrap: descriptor.initialReplicas.includes(own.replicaId),',
      'bootstrap: true,',
    ),
  ),
  mutant(
    'twin-displaces-live-node',
    'wipedDisks',
    'An empty node replaces a member that is running (rule 4).',
    patch(
      'core/cluster/replacement-gate',
      'if (nodeId === peers.nodeId ||',
      'if (nodeId) return undefined; if (nodeId === peers.nodeId ||',
    ),
  ),
  mutant(
    'hash-includes-expired-keys',
    'corruption',
    'The consistency check hashes expired keys, which each replica drops at another time.',
    patch(
      'core/integrity/check-hash',
      'if (entry.expiresAtMs === 0 || entry.expiresAtMs > horizonMs) {',
      'if (true) {',
    ),
  ),
  mutant(
    'hash-of-keys-only',
    'repairChecks',
    'The consistency check compares neither values, nor versions, nor expiry times.',
    patch('core/integrity/check-hash', 'batch.blob(entry.value);', ''),
    patch('core/integrity/check-hash', 'batch.varint(entry.index);', ''),
    patch('core/integrity/check-hash', 'batch.varint(entry.expiresAtMs);', ''),
  ),
];
