// Generates the settings table of the manual from `SETTINGS`. `npm run docs` writes it.
import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { allowedOf, environmentOf, SETTINGS, type Setting } from '../../src/config/settings.js';

const defaultOf = (setting: Setting): string =>
  Array.isArray(setting.default) || setting.default === '' ? '(none)' : `\`${String(setting.default)}\``;

const row = (setting: Setting): string =>
  `| \`${setting.key}\` | \`${environmentOf(setting)}\` | ${defaultOf(setting)} | ` +
  `${setting.description} | ${allowedOf(setting)} |`;

test('the table of docs/configuration.md is the one that `npm run docs` writes', async () => {
  const file = fileURLToPath(new URL('../../../../docs/configuration.md', import.meta.url));
  const [before, , after] = (await readFile(file, 'utf8')).split(/(?<=<!-- settings -->\n)|(?=<!-- \/settings -->)/);
  const header = ['| Setting | Variable | Default | Description | Allowed values |', '|---|---|---|---|---|'];
  await expect(before + [...header, ...SETTINGS.map(row), after].join('\n')).toMatchFileSnapshot(file);
});
