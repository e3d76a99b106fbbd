// norikv get KEY

import { Command } from 'commander';
import { bytesField, expiryField } from '../adapters/http/bytes-field.js';
import { formatVersion } from '../adapters/http/version-text.js';
import { takeText } from './arguments.js';
import { usageFailure } from './failure.js';
import { addFreshness, type FreshnessFlags, parseFreshness } from './freshness.js';
import { bytesCell, expiryText, formatTable, keyCell, writeJson, writeOut } from './output.js';
import { sessionOptions, withClient } from './session.js';
import { keyNotFound } from './wildcards.js';

export const getCommand = (): Command =>
  addFreshness(new Command('get'))
    .description('Print the value of a key and a newline (exit code 3 if it does not exist)')
    .option('--raw', 'omit the trailing newline')
    .argument('<key>', 'key, 1 to 1024 bytes', takeText('key'))
    .action(async (key: string, flags: FreshnessFlags & { readonly raw?: true }, command: Command) => {
      const session = sessionOptions(command);
      const freshness = parseFreshness(flags);
      if (flags.raw && session.output !== 'plain') throw usageFailure('--raw requires --output plain');
      const found = await withClient(session, (client) => client.get(key, freshness));
      if (found === undefined) {
        if (session.output === 'json') await writeJson({ key, found: false });
        throw keyNotFound(key);
      }
      const { value, version, expiresAtMs } = found;
      if (session.output === 'json') {
        await writeJson({ key, found: true, ...bytesField('value', value), version, ...expiryField(expiresAtMs) });
      } else if (session.output === 'table') {
        await writeOut(
          formatTable([
            ['KEY', 'VALUE', 'VERSION', 'EXPIRES'],
            [keyCell(key), bytesCell(value), formatVersion(version), expiryText(expiresAtMs)],
          ]),
        );
      } else {
        await writeOut(value);
        if (!flags.raw) await writeOut('\n');
      }
    });
