// The rollback to the latest release, and the full stops of that and of the oldest one.
import { LATEST, RELEASES } from './released-build.js';
import { testFullStop, testRollback } from './upgrade-under-load.js';

testRollback();
testFullStop(LATEST);
testFullStop(RELEASES[0]!);
