import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { adaptToOneCore } from '../../../src/adapters/process/one-core.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const start = (cores: number) => {
  const machine = { cores, busyMs: 0 };
  const calls: string[] = [];
  adaptToOneCore({
    machineCores: () => machine.cores,
    busyMs: () => machine.busyMs,
    setFlagsFromString: (flag) => calls.push(flag),
    lowerHelperPriority: () => calls.push('lower'),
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
