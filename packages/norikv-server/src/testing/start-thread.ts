import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';

/**
 * Replaces the process's options, because the hooks and loaders of a test runner only slow a thread down. The flag
 * makes Node.js choose the CommonJS build of dual packages, which loads twice as fast.
 */
const THREAD_OPTIONS = ['--no-experimental-require-module'];

/** A thread's script is beside this module in a build, and in dist/ when this module runs from source. */
export const startThread = (script: 'test-node' | 'test-certificates', name: string, workerData: unknown): Worker => {
  const places = [`./${script}.cjs`, `../../dist/${script}.cjs`].map((place) =>
    fileURLToPath(new URL(place, import.meta.url)),
  );
  return new Worker(places.find(existsSync) ?? places[0]!, { name, workerData, execArgv: THREAD_OPTIONS });
};
