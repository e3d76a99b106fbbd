import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { throttledPeriods } from '../../../src/adapters/process/machine-cores.js';
import { adaptToOneCore } from '../../../src/adapters/process/one-core.js';
import { paceToQuota } from '../../../src/adapters/process/quota-pacer.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const start = (cores: number) => {
  const machine = { cores, periods: 7, busyMs: 0 };
  const calls: string[] = [];
  adaptToOneCore({
    machineCores: () => machine.cores,
    throttledPeriods: () => machine.periods,
    busyMs: () => machine.busyMs,
    setFlagsFromString: (flag) => calls.push(flag),
    lowerHelperPriority: () => calls.push('lower'),
    paceToQuota: (quota) => setInterval(() => calls.push(`pace ${quota}`), 600),
  });
  /** Returns the calls since the previous second. */
  const second = (change = {}, busyMs = 1000): string[] => {
    Object.assign(machine, change).busyMs += busyMs;
    vi.advanceTimersByTime(1000);
    return [...new Set(calls.splice(0))];
  };
  return second;
};

test("V8's helpers give way while a node is pinned to one core, from its start or later", () => {
  const ONE = ['--no-parallel-scavenge', 'lower'];
  const second = start(8);
  expect([second(), second({ cores: 1 }), second(), second({ cores: 2 })]).toEqual([
    [],
    ONE,
    [],
    ['--parallel-scavenge'],
  ]);
  expect(start(1)({}, 0)).toEqual(ONE);
});

test('a node paces itself once its quota has stopped it, until it is idle', () => {
  const second = start(1.5);
  second();
  expect([second(), second({ periods: 8 }), second()]).toEqual([[], [], ['pace 1.5']]);
  second({}, 0);
  expect([second(), second()]).toEqual([[], []]);
});

test.each([
  [1, 0],
  [1, 0.5],
  [0.5, 0.2],
])(
  'a paced process stays within a quota of %d cores in every period, beside %d cores of other threads',
  (quota, other) => {
    let [nowMs, cpuMs, longestMs] = [0, 0, 0];
    const pass = (ms: number, cores: number): void => {
      nowMs += ms;
      cpuMs += ms * cores;
    };
    const pause = (ms: number): void => {
      longestMs = Math.max(longestMs, ms);
      pass(ms, other);
    };
    paceToQuota(quota, { cpuMs: () => cpuMs, monotonic: () => nowMs, pause });
    for (let period = 0; period < 10; period++) {
      const [startMs, startCpuMs] = [nowMs, cpuMs];
      while (nowMs < startMs + 100) {
        pass(4, 1 + other);
        vi.advanceTimersByTime(4);
      }
      expect(Math.abs(cpuMs - startCpuMs - quota * (nowMs - startMs))).toBeLessThan(5);
    }
    expect([longestMs > 0, longestMs <= 8]).toEqual([1 + other > quota, true]);
  },
);

test('throttled periods count in the cgroup and its ancestors', () => {
  const files = {
    '/proc/self/cgroup': '0::/pod/node\n',
    '/sys/fs/cgroup/pod/node/cpu.stat': 'nr_periods 90\nnr_throttled 3\n',
    '/sys/fs/cgroup/pod/cpu.stat': 'nr_periods 90\nnr_throttled 4\n',
  };
  expect([throttledPeriods((path) => files[path] ?? ''), throttledPeriods(() => '')]).toEqual([7, 0]);
});
