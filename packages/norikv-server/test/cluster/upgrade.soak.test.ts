// The full stop of the releases between the oldest and the latest.
import { RELEASES } from './released-build.js';
import { testFullStop } from './upgrade-under-load.js';

for (const release of RELEASES.slice(1, -1)) testFullStop(release);
