// Preloaded into a node and its worker threads (node --require) to inject disk, clock and gossip faults. The parent
// sends commands over IPC: {id, disk}, {id, slowMs}, {id, clock: {rate, jumpMs}} and {id, block: ports}. A
// supervisor passes them on to its workers, and reports {workerStarted: pid} and {workerExited: pid}.
//
// Disk modes: "fine"; "stalled": writes and syncs wait until the mode changes; "slow": each sync takes slowMs longer;
// "full": writes fail with ENOSPC; "failing": the next sync fails with EIO. A write to a file opened with O_DSYNC
// counts as a sync.
'use strict';
const childProcess = require('node:child_process');
const dgram = require('node:dgram');
const fs = require('node:fs');
const net = require('node:net');
const { performance } = require('node:perf_hooks');
const { createInterface } = require('node:readline');
const { getEnvironmentData, isMainThread, setEnvironmentData } = require('node:worker_threads');

const MODES = ['fine', 'stalled', 'slow', 'full', 'failing'];
const NAME = 'norikv-test-disk';
if (isMainThread) setEnvironmentData(NAME, new SharedArrayBuffer(8));
/** Shared by all threads: the disk mode and slowMs. */
const disk = new Int32Array(getEnvironmentData(NAME));
const modeOf = () => MODES[Atomics.load(disk, 0)];
/** How often a stalled operation checks the mode again. */
const POLL_MS = 10;
const realTimeout = setTimeout;

// --- the disk

const errorOf = (code, errno, text) => Object.assign(new Error(`${code}: ${text}`), { code, errno, syscall: 'write' });
const noSpace = () => errorOf('ENOSPC', -28, 'no space left on device');
const broken = () => errorOf('EIO', -5, 'i/o error');
/** Excludes the standard streams. */
const isFile = (fd) => typeof fd === 'number' && fd > 2;

/** Calls `go` once the disk is not stalled. */
const whenMoving = (go) => {
  if (modeOf() !== 'stalled') go();
  else realTimeout(() => whenMoving(go), POLL_MS);
};

const failFull = (error) => (modeOf() === 'full' ? error() : undefined);
const failSync = () => {
  if (modeOf() !== 'failing') return undefined;
  Atomics.store(disk, 0, 0);
  return broken();
};

/** Calls `go` after the injected delay of a sync, with its injected error if there is one. */
const whenSynced = (go) => {
  const end = () => go(failSync());
  if (modeOf() === 'slow') realTimeout(end, Atomics.load(disk, 1));
  else end();
};

/** Files opened with O_DSYNC. */
const writtenThrough = new Set();

const realOpen = fs.open;
fs.open = (path, flags, ...rest) => {
  const done = rest.pop();
  realOpen(path, flags, ...rest, (error, fd) => {
    if (error === null && typeof flags === 'number' && (flags & fs.constants.O_DSYNC) !== 0) writtenThrough.add(fd);
    else writtenThrough.delete(fd);
    done(error, fd);
  });
};

for (const name of ['write', 'writev']) {
  const real = fs[name];
  fs[name] = (fd, ...rest) => {
    if (!isFile(fd)) return real(fd, ...rest);
    const done = rest.at(-1);
    const go = (error) => (error === undefined ? real(fd, ...rest) : done(error, 0));
    whenMoving(() => {
      const error = failFull(noSpace);
      if (error === undefined && writtenThrough.has(fd)) whenSynced(go);
      else go(error);
    });
  };
}
for (const name of ['fdatasync', 'fsync']) {
  const real = fs[name];
  fs[name] = (fd, done) => {
    whenMoving(() => whenSynced((error) => (error === undefined ? real(fd, done) : done(error))));
  };
}
for (const name of ['writeSync', 'writevSync']) {
  const real = fs[name];
  fs[name] = (fd, ...rest) => {
    // Synchronous writes are never stalled, because a blocked thread could not receive the next command.
    const error = isFile(fd) ? failFull(noSpace) : undefined;
    if (error !== undefined) throw error;
    return real(fd, ...rest);
  };
}
const realStatfs = fs.promises.statfs;
fs.promises.statfs = async (...given) => {
  const found = await realStatfs(...given);
  if (modeOf() === 'full') found.bavail = 0;
  return found;
};

// --- the clock

const realNow = Date.now;
const realMonotonic = performance.now.bind(performance);
let rate = 1;
/** The real and the reported clock readings at the last change of the rate. */
let origin = { wall: realNow(), monotonic: realMonotonic(), shownWall: realNow(), shownMonotonic: realMonotonic() };

const shownWall = () => Math.floor(origin.shownWall + (realNow() - origin.wall) * rate);
const shownMonotonic = () => origin.shownMonotonic + (realMonotonic() - origin.monotonic) * rate;

const setClock = ({ rate: newRate = rate, jumpMs = 0, offsetMs }) => {
  const [wall, monotonic] = [realNow(), realMonotonic()];
  const shown = offsetMs === undefined ? shownWall() + jumpMs : wall + offsetMs;
  origin = { wall, monotonic, shownWall: shown, shownMonotonic: shownMonotonic() };
  rate = newRate;
};

if (isMainThread) {
  setClock(JSON.parse(process.env.NORI_TEST_CLOCK ?? '{}'));
  Date.now = shownWall;
  performance.now = shownMonotonic;
  for (const name of ['setTimeout', 'setInterval']) {
    const real = globalThis[name];
    globalThis[name] = Object.assign((fn, delayMs, ...rest) => real(fn, delayMs / rate, ...rest), real);
  }
}

// --- gossip

/** The gossip ports that this node cannot reach. */
let blocked = new Set();

const realSend = dgram.Socket.prototype.send;
dgram.Socket.prototype.send = function send(...given) {
  const numbers = given.filter((one) => typeof one === 'number');
  if (!blocked.has(numbers.at(-1))) return realSend.apply(this, given);
  const done = given.at(-1);
  if (typeof done === 'function') setImmediate(done, null, 0);
};
const realConnect = net.Socket.prototype.connect;
net.Socket.prototype.connect = function connect(...given) {
  const options = Array.isArray(given[0]) ? given[0][0] : given[0];
  const port = typeof options === 'object' ? options?.port : options;
  if (!blocked.has(Number(port))) return realConnect.apply(this, given);
  setImmediate(() => this.destroy(errorOf('ECONNREFUSED', -111, 'blocked by an injected fault')));
  return this;
};

if (process.env.NORI_TEST_ROUTES !== undefined)
  require('./routes.cjs').redirect(JSON.parse(process.env.NORI_TEST_ROUTES));

// --- commands

/** A worker's IPC channel belongs to its supervisor, so it gets its commands through a pipe, one per line. */
const COMMANDS_FD = process.env.NORI_TEST_COMMANDS_FD;
const workerPipes = new Set();

const execute = (command) => {
  const { disk: mode, slowMs, clock, block } = command;
  if (slowMs !== undefined) Atomics.store(disk, 1, slowMs);
  if (mode !== undefined) Atomics.store(disk, 0, MODES.indexOf(mode));
  if (clock !== undefined) setClock(clock);
  if (block !== undefined) blocked = new Set(block);
  for (const pipe of workerPipes) pipe.write(`${JSON.stringify(command)}\n`);
};

const realSpawn = childProcess.spawn;
/** A worker starts with the faults that its node has. */
const spawn = (command, args, options) => {
  if (!options?.stdio?.includes('ipc')) return realSpawn(command, args, options);
  const clock = JSON.stringify({ rate, offsetMs: shownWall() - realNow() });
  const env = { ...options.env, NORI_TEST_CLOCK: clock, NORI_TEST_COMMANDS_FD: options.stdio.length };
  const worker = realSpawn(command, args, { ...options, env, stdio: [...options.stdio, 'pipe'] });
  const pipe = worker.stdio.at(-1).on('error', () => {});
  pipe.write(`${JSON.stringify({ disk: modeOf(), slowMs: Atomics.load(disk, 1), block: [...blocked] })}\n`);
  workerPipes.add(pipe);
  process.send({ workerStarted: worker.pid }, () => {});
  return worker.once('exit', () => {
    workerPipes.delete(pipe);
    process.send({ workerExited: worker.pid }, () => {});
  });
};

if (isMainThread && COMMANDS_FD !== undefined) {
  createInterface({ input: new net.Socket({ fd: Number(COMMANDS_FD) }).unref() })
    .on('line', (line) => execute(JSON.parse(line)))
    .on('error', () => {});
} else if (isMainThread && process.send !== undefined) {
  childProcess.spawn = spawn;
  // Exit with the parent.
  process.on('disconnect', () => process.exit());
  process.on('message', (command) => {
    execute(command);
    process.send({ id: command.id }, () => {});
  });
  process.channel.unref();
}
