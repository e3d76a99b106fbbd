// The rolling upgrades from the releases before the latest, and the rollbacks to all releases.
import { RELEASES } from './released-build.js';
import { testRollback, testUpgrade } from './upgrade-under-load.js';

for (const release of RELEASES.slice(0, -1)) testUpgrade(release);
for (const release of RELEASES) testRollback(release);
