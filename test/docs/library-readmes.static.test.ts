// The small libraries' READMEs are all that a user of their archives has.
import { expect, test } from 'vitest';
import { readText } from '../support/workspace.js';

test.each([
  ['nori-swim', 'SwimOptions', 'node/options'],
  ['nori-wal', 'WalOptions', 'wal-options'],
  ['nori-sstable', 'TableLocation', 'location'],
  ['nori-sstable', 'SSTableWriterOptions', 'write/writer-options'],
  ['nori-sstable', 'SSTableReaderOptions', 'read/sstable-reader'],
  ['nori-observe', 'CollectorOptions', 'otlp/collector'],
])('the README of %s names each member of %s', (name, type, file) => {
  const [body] = new RegExp(`interface ${type} .*?^}`, 'ms').exec(readText(`packages/${name}/src/${file}.ts`));
  const readme = readText(`packages/${name}/README.md`);
  const options = body.match(/(?<=^ {2}readonly )\w+/gm);
  expect(options.filter((option) => !new RegExp(`\`${option}[\`:]`).test(readme))).toEqual([]);
});

test("nori-wal's README shows the outbox that is tested", () => {
  expect(readText('packages/nori-wal/README.md')).toContain(readText('examples/outbox/outbox.js'));
});
