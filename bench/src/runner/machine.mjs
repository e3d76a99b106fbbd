// Describes the machine and commit of a benchmark run.
import { execFileSync } from 'node:child_process';
import os from 'node:os';

const git = (cwd, ...args) => {
  try {
    return execFileSync('git', args, { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
  } catch {
    return '';
  }
};

/** Leaves out what a publication writes, so that its tables can be committed one by one and still name one commit. */
const CODE = ['--', '.', ':!*.md', ':!bench/published.json', ':!bench/charts'];

/** Processor, memory, kernel, Node version and commit. A `+` after the commit marks uncommitted changes. */
export const describeMachine = (checkout) => {
  const processors = os.cpus();
  const commit = git(checkout, 'log', '-1', '--format=%h', ...CODE);
  const isChanged = git(checkout, 'status', '--porcelain', '--untracked-files=no', ...CODE) !== '';
  return {
    processor: processors[0]?.model.trim() ?? 'unknown',
    cores: processors.length,
    memoryGiB: Math.round(os.totalmem() / 2 ** 30),
    kernel: `${os.type()} ${os.release()}`,
    node: process.version,
    commit: commit === '' ? 'unknown' : `${commit}${isChanged ? '+' : ''}`,
    date: new Date().toISOString().slice(0, 10),
  };
};
