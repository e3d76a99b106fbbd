// node lookup.js build TABLE INPUT | get TABLE KEY | list TABLE [PREFIX]
import { open } from 'node:fs/promises';
import { SSTableReader, writeTable } from 'nori-sstable';

/** Each line is a key, a tab and a value. */
async function* pairsOf(file) {
  for await (const line of (await open(file)).readLines()) {
    const tab = line.indexOf('\t');
    if (tab >= 0) yield [line.slice(0, tab), line.slice(tab + 1)];
    else if (line !== '') throw new Error(`This line has no tab: ${JSON.stringify(line)}`);
  }
}

const [command, path, argument] = process.argv.slice(2);
if (command === 'build') {
  const { keys } = await writeTable({ path, compression: 'lz4' }, pairsOf(argument));
  console.log(`${keys} keys`);
} else {
  const table = await SSTableReader.open({ path });
  if (command === 'get') console.log(table.getString(argument) ?? 'not found');
  else if (command === 'list') for (const pair of table.entries({ prefix: argument, as: 'text' })) console.log(...pair);
  else throw new Error('The commands are build, get and list');
  await table.close();
}
