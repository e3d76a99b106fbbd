// Removals of the parts of rule 18 that concern shared locks. See directed-mutants.ts.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const oneStore = testsOf('core/txn/cross-group.integration');
const queue = testsOf('core/contention/locked-key-queue');
const formats = testsOf('domain/txn/formats');

export const SHARED_LOCK_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'shared-key-written',
    oneStore('later lockers until that write'),
    'A request writes a key that has shared locks.',
    patch('core/state-machine/group-state-machine', 'if (table.isShared(key)) return true;', '{}'),
  ),
  directed(
    'written-key-shared',
    formats('with shared locks'),
    'A part shares a key that it reads and writes.',
    patch('domain/kv/txn', 'keys.delete(keyText(key));', '{}'),
  ),
  directed(
    'first-locker-unlocks',
    oneStore('later lockers until that write'),
    'The first resolve ends all shared locks of a key.',
    patch('domain/txn/txn-table', 'if (sharers.size === 0) this', 'if (true) this'),
  ),
  directed(
    'older-prepare-joins',
    formats('exclude each other'),
    'A prepare of format 5 locks a key that has shared locks.',
    patch('core/state-machine/group-state-machine', "step?.kind === 'prepare' && !step.shares", 'false'),
  ),
  directed(
    'duplicate-prepare-joins',
    formats('a duplicate of a prepare'),
    'A duplicate adds a shared lock that no resolve ends.',
    patch('core/state-machine/entry-steps', 'shares && this.#table.parts.has(nameOf(attempt))', 'false'),
  ),
  directed(
    'shared-prepare-beside-a-write',
    oneStore('keeps a write out'),
    'A write shares the entry that takes a shared lock on its key.',
    patch('core/proposals/entry-packer', 'step.shares ? observedKeys(txn) : NO_KEYS', 'NO_KEYS'),
  ),
  directed(
    'shared-resolves-split',
    oneStore('one entry for many'),
    'Each resolve of a shared lock takes its own entry.',
    patch('core/proposals/entry-packer', '!part.shared?.has(key)', 'true'),
  ),
  directed(
    'shared-key-expires',
    oneStore('first to notice the expiry'),
    'A key expires although its lockers may still commit.',
    patch('core/state-machine/group-state-machine', 'if (hasLocks) this.txns.advanceTo(timeMs);', ''),
  ),
  directed(
    'expired-key-shared-again',
    oneStore('postpones the expiry'),
    'An expired key is readable after the first of its lockers has ended.',
    patch('domain/txn/txn-table', 'else if (wasExclusive)', 'else if (false)'),
  ),
  directed(
    'second-shared-key-expires',
    oneStore('the later of two expiries'),
    'After one shared key has expired, another one expires under its locker.',
    patch('domain/txn/txn-table', 'else this.#nextExpiryMs = Math.min(this.#nextExpiryMs, expiresAtMs);', ''),
    patch('domain/txn/txn-table', 'mustPrecedeExpiries(this, this.#nextExpiryMs);', '0;'),
  ),
  directed(
    'event-at-the-first-resolve',
    oneStore('postpones the expiry'),
    'An expired key gets its event while it still has lockers.',
    patch('core/state-machine/entry-steps', '.every((part) => this.#resolved.has(part))', '.every(() => true)'),
  ),
  directed(
    'expired-key-shared-after-a-restart',
    formats('with shared locks'),
    'A replica that loads its applied state lets reads find a held key absent.',
    patch('core/state-machine/group-state-machine', 'machine.txns.advanceTo(machine.timeMs);', ''),
  ),
  directed(
    'shared-key-expires-unlogged',
    oneStore('outside a full log'),
    'A sole voter with a full log reports a held key as absent.',
    patch('core/store/read-path', ' && !this.#tableOf(group)?.sharesExpiringKey', ''),
  ),
  directed(
    'lockers-starve-a-write',
    queue('follow the write'),
    'New lockers pass a write that waits for the key.',
    patch('core/contention/group-waiters', 'if (canShare && shares(waiter, key)) continue;', 'if (canShare) continue;'),
  ),
  directed(
    'lockers-starve-a-prepare',
    queue('in turn with writers'),
    'New lockers pass a prepare that waits to write the key.',
    patch('core/contention/group-waiters', 'this.#queues.get(key)?.exclusive.size', 'false'),
  ),
  directed(
    'barrier-passes-a-sharing-part',
    oneStore('hide the writes of its part'),
    'A watch starts before the resolve of a part whose first lock is shared.',
    patch('core/contention/group-waiters', 'if (part !== undefined) return', 'if (false) return'),
  ),
];
