// Generates the settings table of the manual from `SETTINGS`. `npm run docs` writes it.
import { test } from 'vitest';
import { expectBlocks, table } from '../../../../test/docs/generated-blocks.js';
import { allowedOf, SETTINGS, type Setting } from '../../src/config/settings.js';

const defaultOf = (setting: Setting): string =>
  Array.isArray(setting.default) || setting.default === '' ? '' : `\`${String(setting.default)}\``;

/** The short forms of allowed values, which the page explains above its table. */
const valuesOf = (setting: Setting): string =>
  allowedOf(setting)
    .replace('a whole number from ', '')
    .replace(/^1 to 63 letters.*/, 'NAME')
    .replace('the path of a ', '')
    .replace(/(HOST:PORT) with .*/, '$1')
    .replace(/two ports from .*/, 'PORT-PORT');

const row = (setting: Setting): string[] => [
  `\`${setting.key}\``,
  defaultOf(setting),
  setting.description,
  valuesOf(setting),
];

test('the table of docs/configuration.md is the one that `npm run docs` writes', async () => {
  const header = ['Setting', 'Default', 'Description', 'Allowed values'];
  await expectBlocks('docs/configuration.md', { settings: table(header, SETTINGS.map(row)) });
});
