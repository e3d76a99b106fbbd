// The rolling upgrades from the releases before the latest.
import { RELEASES } from './released-build.js';
import { testUpgrade } from './upgrade-under-load.js';

for (const release of RELEASES.slice(0, -1)) testUpgrade(release);
