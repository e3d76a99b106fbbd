import { expect, test } from 'vitest';
import { machineCores } from '../../src/adapters/process/machine-cores.js';
import { threadLimit } from '../../src/adapters/process/thread-pool.js';
import { machineMemory } from '../../src/config/machine-memory.js';

const OWN = '/db.slice/kv.slice/norikv.service';
const limitsOf = (membership, files) => {
  const read = (path) =>
    path === '/proc/self/cgroup' ? membership : (files[path.replace('/sys/fs/cgroup', '')] ?? '');
  return [threadLimit(read), machineCores(read, 16), machineMemory(read)];
};
const EXPECTED = [300, 1.5, { usableBytes: 1048576, isLimited: true }];

test.each(['', '/db.slice', '/db.slice/kv.slice', OWN])('the limits of the cgroup "%s" apply', (group) => {
  const v2 = {
    [`${OWN}/pids.max`]: '4915\n',
    [`${OWN}/memory.max`]: 'max\n',
    [`${group}/pids.max`]: '300\n',
    [`${group}/cpu.max`]: '150000 100000\n',
    [`${group}/memory.max`]: '1048576\n',
  };
  expect(limitsOf(`0::${OWN}\n`, v2)).toEqual(EXPECTED);
  const v1 = {
    [`/memory${OWN}/memory.limit_in_bytes`]: '9223372036854771712\n',
    [`/pids${group}/pids.max`]: '300\n',
    [`/cpu${group}/cpu.cfs_quota_us`]: '150000\n',
    [`/cpu${group}/cpu.cfs_period_us`]: '100000\n',
    [`/memory${group}/memory.limit_in_bytes`]: '1048576\n',
  };
  expect(limitsOf(`5:cpuset:/\n4:pids:${OWN}\n3:cpu,cpuacct:${OWN}\n2:memory:${OWN}\n`, v1)).toEqual(EXPECTED);
});
