// The rollback to the latest release, and the full stops of the base release and of the oldest one.
import { BASE, LATEST, RELEASES } from './released-build.js';
import { testFullStop, testRollback } from './upgrade-under-load.js';

testRollback(LATEST);
testFullStop(BASE);
testFullStop(RELEASES[0]!);
