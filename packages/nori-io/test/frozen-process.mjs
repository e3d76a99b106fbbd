// A process in which all timers, the date and deferred callbacks are frozen, as with fully faked timers. It takes over
// a stale lock, waits on the clock and releases the lock, printing its progress.
import fs from 'node:fs';
import net from 'node:net';
import timers from 'node:timers';

const [, , lockPath, isLate] = process.argv;
const never = () => ({ ref() {}, unref() {}, hasRef: () => false });

function freeze() {
  for (const name of ['setTimeout', 'setInterval', 'setImmediate', 'clearTimeout', 'clearInterval', 'clearImmediate']) {
    const original = timers[name];
    const fake = Object.assign(() => never(), { clock: { [`_${name}`]: original } });
    globalThis[name] = fake;
    timers[name] = fake;
  }
  globalThis.Date = Object.assign(class extends Date {}, { now: () => 0, clock: { _Date: Date } });
  performance.now = () => 0;
  globalThis.queueMicrotask = never;
  process.nextTick = never;
}

const say = (what) => fs.writeSync(1, `${what}\n`);
// Load these up front, because loading on demand needs the next tick.
net.Socket;
if (isLate) freeze();
const { nodeFileSystem, systemClock } = await import('nori-io');
if (!isLate) freeze();

const lock = await nodeFileSystem.lock(lockPath);
say('locked');
await new Promise((resolve) => systemClock.nextTurn(resolve));
say('turned');
const before = systemClock.monotonic();
await new Promise((resolve) => systemClock.setTimer(20, resolve));
say(systemClock.monotonic() - before > 10 ? 'waited' : 'no time has passed');
say(new Date(systemClock.now()).getFullYear() > 2000 ? 'dated' : 'the date is fake');
await lock.release();
say('released');
process.reallyExit(0);
