// Runs Spin, which generates a C program that searches all states of a model.
import { execFile } from 'node:child_process';
import { copyFile, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished } from 'vitest';
import { lacking, runs } from './prerequisites.js';

export const lacksSpin = () => lacking(runs('spin', '-V') && runs('gcc', '--version'), 'install Spin and gcc');

const search = async (model, definitions, compilerFlags) => {
  const cwd = await mkdtemp(join(tmpdir(), 'nori-spin-'));
  onTestFinished(() => rm(cwd, { recursive: true, force: true }));
  const run = (command, args) => promisify(execFile)(command, args, { cwd });
  await copyFile(model, join(cwd, 'model.pml'));
  await run('spin', [...definitions.map((definition) => `-D${definition}`), '-a', 'model.pml']);
  // Optimizing would take longer than the search.
  await run('gcc', ['-O0', '-w', '-DSAFETY', '-DNOREDUCE', ...compilerFlags, '-o', 'pan', 'pan.c']);
  return (await run('./pan', ['-m100000', '-w22'])).stdout;
};

export const expectNoViolation = async (model, definitions) => {
  const report = await search(model, definitions, []);
  expect(report).toContain('errors: 0');
  expect(report).not.toMatch(/depth too small|Search not completed/);
};

/** A breadth-first search reaches a violation soonest. */
export const expectViolation = async (model, definitions) =>
  expect(await search(model, definitions, ['-DBFS'])).toMatch(/^pan:1: assertion violated/m);

/** The names that the model compares with `FAULT`. */
export const faultsOf = async (model) =>
  new Set(Array.from((await readFile(model, 'utf8')).matchAll(/FAULT == (\w+)/g), ([, name]) => name));
