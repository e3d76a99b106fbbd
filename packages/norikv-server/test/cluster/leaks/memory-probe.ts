// Measures processes from the inside (child/memory-probe.cjs).
import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { onTestFinished, vi } from 'vitest';

const require = createRequire(import.meta.url);
const PRELOAD = require.resolve('../child/memory-probe.cjs');

/** The number of live objects by class, and of the entries that maps and sets have gained. */
export type Census = Record<string, number>;

export const ownCensus: () => Promise<Census> = require(PRELOAD).census;

/** The classes that have gained at least `least` objects more than `allowed`, the largest gain first. */
export const gains = (before: Census, after: Census, least: number, allowed: Census = {}): [string, number][] =>
  Object.entries(after)
    .map(([name, count]): [string, number] => [name, count - (before[name] ?? 0)])
    .filter(([name, gain]) => gain >= least + (allowed[name] ?? 0))
    .sort((a, b) => b[1] - a[1]);

/** Preloads the probe into every process that the current test starts from now on. */
export const probeProcesses = () => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-probe-'));
  vi.stubEnv('NORI_TEST_PROBE_DIR', dir);
  vi.stubEnv('NODE_OPTIONS', `${process.env.NODE_OPTIONS ?? ''} --require ${JSON.stringify(PRELOAD)}`);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(dir, { recursive: true, force: true });
  });
  const ask = (pid: number, question: string) => {
    const socket = connect(join(dir, String(pid)));
    socket.write(question);
    return json(socket) as Promise<Record<string, number>>;
  };
  return {
    /** Bytes of `heap` without `code`, `buffers` and `rss` after a full collection, and the number of `descriptors`. */
    usage: (pid: number) => ask(pid, 'usage'),
    census: (pid: number): Promise<Census> => ask(pid, 'census'),
  };
};
