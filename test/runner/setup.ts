// Runs before each test file.
import { appendFileSync } from 'node:fs';
import { afterAll, expect } from 'vitest';
import { cpuTimeMs } from './cpu-time.js';

/**
 * A fast path for equal byte arrays of one class, which vitest would compare element by element, at microseconds per
 * byte. Everything else is left to vitest, including every difference.
 */
const equalBytes = (a: unknown, b: unknown): true | undefined => {
  if (!(a instanceof Uint8Array && b instanceof Uint8Array) || a.constructor !== b.constructor) return undefined;
  return a.length > 0 && a.length === b.length && Buffer.compare(a, b) === 0 ? true : undefined;
};

// This file is evaluated again for each test file of a shared worker, but the testers persist.
const ADDED = Symbol.for('norikv.equalBytes');
if (!Reflect.has(globalThis, ADDED)) {
  Reflect.set(globalThis, ADDED, true);
  expect.addEqualityTesters([equalBytes]);
}

// Records the file's times, its imports included, for scripts/test/summary.mjs. Fake timers leave the uptime alone.
const { NORI_REPORTS } = process.env;
if (NORI_REPORTS) {
  const startS = process.uptime();
  const startCpuMs = cpuTimeMs();
  // Hooks run in reverse order, so the file's own have stopped its programs by now.
  afterAll(() => {
    const wallMs = Math.round((process.uptime() - startS) * 1000);
    const times = { file: expect.getState().testPath, wallMs, cpuMs: Math.round(cpuTimeMs() - startCpuMs) };
    appendFileSync(`${NORI_REPORTS}/times.jsonl`, `${JSON.stringify(times)}\n`);
  });
}
