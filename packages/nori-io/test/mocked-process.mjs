// Loads the timers of a package while node:test mocks them, and uses them before and after the reset.
import { mock } from 'node:test';

mock.timers.enable();
const clock =
  process.argv[2] === 'nori-io'
    ? (await import('../dist/index.js')).systemClock
    : await import('../../nori-observe/dist/time.js');
const wait = (fn) => (clock.setTimer ? clock.setTimer(1, fn) : clock.setTimeout(fn, 1));
try {
  wait(() => {});
} catch (error) {
  console.log(error.message);
}
mock.timers.reset();
wait(() => console.log('waited', Math.abs(clock.now() - Date.now()) < 60_000));
