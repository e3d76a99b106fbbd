import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Lsm } from '../src/index.js';
import { add } from './readme-conditional-example.js';
import { rangesExample } from './readme-ranges-example.js';

const read = (name: string): Promise<string> => readFile(new URL(name, import.meta.url), 'utf8');

test('the reference contains the tested examples', async () => {
  for (const name of ['conditional-example', 'ranges-example']) {
    expect(await read('../REFERENCE.md')).toContain(`\`\`\`ts\n${await read(`./readme-${name}.ts`)}\`\`\``);
  }
});

test('the examples of the reference work', async () => {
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

test('the reference lists every error code', async () => {
  const page = await read('../REFERENCE.md');
  const codes = (await read('../src/base/errors.ts')).match(/'LSM_[A-Z_]+'/g)!;
  for (const code of new Set(codes)) expect(page).toContain(`\`${code.slice(1, -1)}\``);
});
