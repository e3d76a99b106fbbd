// Encryption at rest.
import { KEY_A, KEY_B } from '../../encryption-keys.js';
import { atLeast, type Feature } from './feature.js';
import { KEYLESS_FAULTS } from './repair/wiped-disks.js';

/** Each start of a node may turn encryption on or off, or rotate its key. */
export const encryption: Feature = {
  kind: 'setting',
  attach(sim, rng) {
    const current = sim.profile.has.keylessJoins ? [KEY_A, KEY_B] : [KEY_A, KEY_B, 'plaintext'];
    sim.shared.encryptionKeys = () => [rng.pick(current), KEY_A, KEY_B];
  },
};

/** All members encrypt. A new or emptied node starts without a key, also while a member is away, and must be refused. */
export const keylessJoins: Feature = {
  kind: 'fault',
  weight: 0.5,
  needs: ['encryption', 'repairChecks'],
  hosts: atLeast(3),
  isolatedFaults: KEYLESS_FAULTS,
  events: { common: ['keyless node refused'], rare: ['node replaced', 'other node away'] },
};
