// The rolling upgrades from the releases between the oldest and the latest, and the rollbacks to them.
import { RELEASES } from './released-build.js';
import { testCompression } from './upgrade-compression.js';
import { testRollback, testUpgrade } from './upgrade-under-load.js';

for (const release of RELEASES.slice(1, -1)) {
  testUpgrade(release);
  testRollback(release);
}
for (const release of RELEASES.slice(0, -1)) testCompression(release);
