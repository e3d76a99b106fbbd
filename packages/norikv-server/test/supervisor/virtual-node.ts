// The real supervisor in virtual time, with scripted workers at the other end of its IPC channels.

import { VirtualClock } from 'nori-testkit';
import { RestartWatcher } from '../../src/adapters/restart/restart-watcher.js';
import { loadConfig } from '../../src/config/load.js';
import { workerNumberOf } from '../../src/domain/cluster/hosts.js';
import { NOTHING_FOUND } from '../../src/ports/restart-check.js';
import { Supervisor } from '../../src/supervisor/supervisor.js';

class ScriptedWorker {
  pid = 1;
  isFrozen = false;
  isKilled = false;
  isReady = true;
  /** Like a process that cannot open another file. */
  dropsSockets = false;
  latencyMs = 1;
  room = { rpc: 1000, http: 1000 };
  exited = new Promise((resolve) => {
    this.exit = resolve;
  });

  constructor(clock, number, members, recoveryMs, receive) {
    Object.assign(this, { clock, number, receive });
    const admission = { wanted: members.length, members, room: 0, obstacle: '' };
    const report = (isStarted) => {
      if (this.isKilled) return;
      const status = { ready: isStarted && this.isReady };
      if (!this.isFrozen)
        receive({ type: 'report', isStarted, report: { status, gossipAddress: '127.0.0.1:40000', admission } });
      clock.setTimer(isStarted ? 1000 : recoveryMs, () => report(true));
    };
    clock.setTimer(1, () => {
      receive({ type: 'hello' });
      report(false);
    });
  }

  send({ type, port, config }, connection) {
    if (type === 'start') this.config = config;
    if (type !== 'ask-room' && type !== 'connection') return;
    this.clock.setTimer(this.latencyMs, () => {
      if (this.isFrozen || this.isKilled) return;
      if (type === 'ask-room') this.receive({ type: 'room', room: { ...this.room } });
      else if (this.dropsSockets || connection.isClosed) return;
      else if (this.room[port] === 0) connection.refusedBy = this.number;
      else {
        this.room[port]--;
        connection.servedBy = this.number;
      }
    });
  }

  kill() {
    this.isKilled = true;
    this.exit({ status: 1, message: 'It was killed by SIGKILL' });
  }
}

export const startVirtualNode = async ({ count = 2, recoveryMs = () => 10, openFilesMax = 65_536 } = {}) => {
  const clock = new VirtualClock();
  const members = [...new Array(count).keys()];
  const runs = members.map(() => []);
  const [acceptors, log] = [{}, []];
  let pausedMs = 0;
  const host = {
    clock: { monotonic: () => clock.monotonic() + pausedMs, setTimer: (...timer) => clock.setTimer(...timer) },
    openFilesMax,
    ports: {
      listen: async (port, address, accept) => {
        acceptors[port] = accept;
        return address;
      },
    },
    checkWorkerPorts: async () => {},
    hasJoined: async () => true,
    deleteDir: async () => {},
    spawn: (memberId, _, receive) => {
      const number = workerNumberOf(memberId);
      runs[number].push(new ScriptedWorker(clock, number, members, recoveryMs(number), receive));
      return runs[number].at(-1);
    },
  };
  const record = (_, message) => log.push(message);
  const memory = { usableBytes: 2 ** 36, isLimited: false };
  const loaded = await loadConfig({
    flags: { workers: String(count), 'gossip-addr': '127.0.0.1:0' },
    env: {},
    cores: 16,
    memory,
  });
  const logger = { info: record, warn: record, error: record };
  const restartCheck = new RestartWatcher(clock, async () => NOTHING_FOUND, logger);
  const supervisor = new Supervisor({ loaded, dataDir: 'data', stored: [], logger, restartCheck }, host);
  await supervisor.open();
  await clock.advanceAsync(500);
  return {
    supervisor,
    log,
    worker: (number) => runs[number].at(-1),
    starts: () => runs.map(({ length }) => length),
    pass: (ms) => clock.advanceAsync(ms),
    /** The clock moves on, while no process runs. */
    pauseMachine: (ms) => {
      pausedMs += ms;
    },
    connect: (length, port = 'http') =>
      Array.from({ length }, () => {
        const connection = { isClosed: false, destroy: () => Object.assign(connection, { isClosed: true }) };
        acceptors[port](connection);
        return connection;
      }),
  };
};
