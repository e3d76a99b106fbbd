// The rolling upgrade from the latest release.
import { LATEST } from './released-build.js';
import { testUpgrade } from './upgrade-under-load.js';

testUpgrade(LATEST);
