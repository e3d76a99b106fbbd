import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Lsm } from '../src/index.js';
import { add } from './readme-conditional-example.js';
import { rangesExample } from './readme-ranges-example.js';

const read = (name: string): Promise<string> => readFile(new URL(name, import.meta.url), 'utf8');

test('the README contains the tested examples', async () => {
  for (const name of ['conditional-example', 'ranges-example']) {
    expect(await read('../README.md')).toContain(`\`\`\`ts\n${await read(`./readme-${name}.ts`)}\`\`\``);
  }
});

test('the README examples work', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'nori-lsm-readme-'));
  try {
    const db = await Lsm.open({ dir: join(dir, 'counter') });
    await Promise.all(Array.from({ length: 10 }, () => add(db, 'visits', 1)));
    expect(await add(db, 'visits', 0)).toBe(10);
    await db.close();
    expect(await rangesExample(join(dir, 'ranges'))).toEqual(['user:42']);
  } finally {
    await rm(dir, { recursive: true });
  }
});

test('the README lists every error code', async () => {
  const readme = await read('../README.md');
  const codes = (await read('../src/base/errors.ts')).match(/'LSM_[A-Z_]+'/g)!;
  for (const code of new Set(codes)) expect(readme).toContain(`\`${code.slice(1, -1)}\``);
});
