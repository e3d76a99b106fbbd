import { MetricRegistry } from 'nori-observe';
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ConnectionLimits } from '../../../src/adapters/net/connection-limits.js';
import { OPEN_FILES_ADVISED, planOpenFiles } from '../../../src/config/open-files.js';
import { problemsWith } from '../../core/health/support.js';

const limitsOf = (system) => {
  const [clock, log] = [new VirtualClock(), []];
  const record = (_, message) => log.push(message);
  const limits = new ConnectionLimits({
    clock,
    meter: new MetricRegistry(),
    logger: { warn: record, error: record },
    openFilesMax: () => system.files,
    peers: () => system.peers ?? 0,
  });
  return { limits, clock, log, problems: () => problemsWith({ connections: limits.health() }) };
};

test('every plan leaves a reserve for the log, flushes and compactions', () => {
  for (let limit = 256; limit < 70_000; limit += 131) {
    const { tables = limit / 2, handshakes, connections } = planOpenFiles(limit);
    expect(limit - tables - 2 * handshakes - connections).toBeGreaterThanOrEqual(limit < 768 ? 128 : 256);
  }
});

test("the ports' reserves take their files from the tables, and none from the connections (rule 28)", () => {
  for (let limit = 256; limit < 70_000; limit += 131) {
    const { tables = limit / 2, handshakes, connections, reserve } = planOpenFiles(limit, true);
    expect([connections, reserve >= 5]).toEqual([planOpenFiles(limit).connections, true]);
    expect(limit - tables - 2 * (handshakes + reserve) - connections).toBeGreaterThanOrEqual(limit < 768 ? 128 : 256);
  }
});

test("a port's reserve takes no room from the other port (rule 28)", () => {
  const { limits } = limitsOf({ files: 1024 });
  limits.setOpen('rpc', limits.room('rpc') + 32);
  expect(limits.room('http')).toBe(60);
});

test.each([OPEN_FILES_ADVISED, 65_536, undefined])(
  'a limit of %s restricts nothing in the largest cluster',
  (files) => {
    const { limits, log, problems } = limitsOf({ files, peers: 71 });
    expect([limits.room('rpc'), problems(), log]).toEqual([4096, [], []]);
    limits.setOpen('rpc', 4096);
    expect(limits.room('http')).toBe(1024);
    expect(problems()).toMatchObject([
      { id: expect.stringContaining('/rpc'), advice: expect.not.stringContaining('ulimit') },
    ]);
  },
);

test.each([
  ['rpc', 'http'],
  ['http', 'rpc'],
])('a full %s port leaves room on the %s port', (full, other) => {
  const { limits, log } = limitsOf({ files: 1024 });
  expect(log).toEqual([expect.stringContaining('1024 open files allows only 480 client connections')]);
  limits.setOpen(full, limits.room(full));
  expect([limits.room(full), limits.room(other)]).toEqual([0, 60]);
});

test('the room follows the peers and the limit of a running process', () => {
  const system = { files: 1024 };
  const { limits, clock } = limitsOf(system);
  const rooms = [{}, { peers: 8 }, { files: 65_536 }, { files: 64 }].map((change) => {
    Object.assign(system, change);
    clock.advance(1000);
    return limits.room('rpc');
  });
  expect(rooms).toEqual([420, 392, 4096, 7]);
});

test('refusals are logged once a minute, and are a problem until they end', () => {
  const { limits, clock, log, problems } = limitsOf({ files: 65_536 });
  for (let second = 0; second < 90; second++) {
    limits.countRefused('peer');
    clock.advance(1000);
  }
  expect([log.length, problems()]).toMatchObject([2, [{ id: expect.stringContaining('/peer'), isCritical: false }]]);
  clock.advance(10_000);
  expect(problems()).toEqual([]);
});

test('a process that cannot open a file has a critical problem until it can', () => {
  const system = { files: 65_536 };
  const { clock, problems } = limitsOf(system);
  const seen = [undefined, 65_536].map((files) => {
    system.files = files;
    clock.advance(1000);
    return problems();
  });
  expect(seen).toMatchObject([[{ isCritical: true }], []]);
});
