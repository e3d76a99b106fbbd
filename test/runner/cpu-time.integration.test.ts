import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { cpuTimeMs } from './cpu-time.js';

test.skipIf(process.platform !== 'linux')('the CPU time includes the children of child processes', () => {
  const burn = 'while (process.cpuUsage().user < 500_000);';
  const before = cpuTimeMs();
  execFileSync('sh', ['-c', '"$0" -e "$1"; true', process.execPath, burn]);
  expect(cpuTimeMs() - before).toBeGreaterThan(450);
});
