// The rolling upgrade from the latest release.
import { testUpgrade } from './upgrade-under-load.js';

testUpgrade();
