// The upgrades from the releases between the oldest and the latest.
import { BASE, RELEASES } from './released-build.js';
import { testFullStop, testRollback, testUpgrade } from './upgrade-under-load.js';

for (const release of RELEASES.slice(1, -1)) {
  if (release.level < BASE.level) {
    testFullStop(release);
  } else {
    testUpgrade(release);
    testRollback(release);
  }
}
