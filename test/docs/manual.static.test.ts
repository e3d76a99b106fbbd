// Generates the benchmark tables and charts from bench/published.json, and checks the layout of all tables.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { benchmarkBlocks, charts, readmeBlocks } from '../../bench/src/publish/pages.mjs';
import { filesBelow, readText, root } from '../support/workspace.js';
import { expectBlocks } from './generated-blocks.js';

const published = JSON.parse(readText('bench/published.json'));

test('the benchmark page and the README show the saved result', async () => {
  await expectBlocks('bench/README.md', benchmarkBlocks(published));
  await expectBlocks('README.md', readmeBlocks(published));
  for (const [name, svg] of Object.entries(charts(published))) {
    await expect(svg).toMatchFileSnapshot(join(root, 'bench/charts', name));
  }
});

test("the README's summary of the losses names every peer that wins", () => {
  const [summary] = /\*\*Where a peer wins.*?\n\n/s.exec(readText('README.md'));
  const rows = benchmarkBlocks(published).losses.split('\n').slice(2);
  for (const row of rows) expect(summary).toContain(row.split(' | ')[2].split(/[,:]/)[0]);
});

test("the manual's section on the libraries lists all their guides", () => {
  const [section] = /^## Libraries.*?^## /ms.exec(readText('docs/README.md'));
  const guides = filesBelow('packages').filter((path) =>
    /^packages\/nori-(?!testkit)\w+\/(?!CHANGELOG)[^/]+\.md$/.test(path),
  );
  expect(guides).toContain('packages/nori-raft/README.md');
  expect(guides.filter((path) => !section.includes(`(../${path})`))).toEqual([]);
});

test('every table has a header, and no row with other columns', () => {
  const columnsOf = (row) => row.replaceAll('\\|', '').split('|').length;
  const isBroken = (rows) =>
    !/^[|\s:-]+$/.test(rows[1] ?? '') || rows.some((row) => columnsOf(row) !== columnsOf(rows[0]));
  const broken = filesBelow('.')
    .filter((path) => path.endsWith('.md'))
    .flatMap((path) =>
      [
        ...readText(path)
          .replace(/^ *```.*?^ *```/gms, '')
          .matchAll(/(?:^ *\|.*\n)+/gm),
      ]
        .map(([block]) => block.trimEnd().split('\n'))
        .filter(isBroken)
        .map(([first]) => `${path}: ${first}`),
    );
  expect(broken).toEqual([]);
});
