// Generates the settings table of the manual from `SETTINGS`. `npm run docs` writes it.
import { test } from 'vitest';
import { expectBlocks, table } from '../../../../test/generated-blocks.js';
import { allowedOf, environmentOf, SETTINGS, type Setting } from '../../src/config/settings.js';

const defaultOf = (setting: Setting): string =>
  Array.isArray(setting.default) || setting.default === '' ? '(none)' : `\`${String(setting.default)}\``;

const row = (setting: Setting): string[] => [
  `\`${setting.key}\``,
  `\`${environmentOf(setting)}\``,
  defaultOf(setting),
  setting.description,
  allowedOf(setting),
];

test('the table of docs/configuration.md is the one that `npm run docs` writes', async () => {
  const header = ['Setting', 'Variable', 'Default', 'Description', 'Allowed values'];
  await expectBlocks('docs/configuration.md', { settings: table(header, SETTINGS.map(row)) });
});
