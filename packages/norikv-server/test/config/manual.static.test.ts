// Compares the settings table of the manual with `SETTINGS`.
import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { allowedOf, environmentOf, SETTINGS, type Setting } from '../../src/config/settings.js';

const defaultOf = (setting: Setting): string =>
  Array.isArray(setting.default) || setting.default === '' ? '(none)' : `\`${String(setting.default)}\``;

const row = (setting: Setting): string =>
  `| \`${setting.key}\` | \`${environmentOf(setting)}\` | ${defaultOf(setting)} | ` +
  `${setting.description} | ${allowedOf(setting)} |`;

test('docs/configuration.md shows each setting with variable, default, meaning and what is allowed', async () => {
  const text = await readFile(new URL('../../../../docs/configuration.md', import.meta.url), 'utf8');
  const table = text.split('<!-- settings -->')[1]?.split('<!-- /settings -->')[0]?.trim();
  const header = ['| Setting | Variable | Default | Description | Allowed values |', '|---|---|---|---|---|'];
  expect(table).toBe([...header, ...SETTINGS.map(row)].join('\n'));
});
