// The rolling upgrade from the latest release.
import { RELEASES } from './released-build.js';
import { testUpgrade } from './upgrade-under-load.js';

testUpgrade(RELEASES.at(-1)!);
