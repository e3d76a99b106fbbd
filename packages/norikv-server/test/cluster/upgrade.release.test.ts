// The rolling upgrade from the oldest release, and the rollbacks to the oldest and the latest.
import { RELEASES } from './released-build.js';
import { testCompression } from './upgrade-compression.js';
import { testRollback, testUpgrade } from './upgrade-under-load.js';

testUpgrade(RELEASES[0]!);
testRollback(RELEASES[0]!);
testRollback(RELEASES.at(-1)!);
testCompression(RELEASES.at(-1)!);
