// norikv increment KEY [AMOUNT]

import { Command } from 'commander';
import { outOfBoundsText, writeResultJson } from '../adapters/http/result-json.js';
import { formatVersion } from '../adapters/http/version-text.js';
import { parseAmount, parseDurationMs, takeText } from './arguments.js';
import { CommandFailure, usageFailure } from './failure.js';
import { expiryText, keyCell, writeResult } from './output.js';
import { sessionOptions, withClient } from './session.js';

interface IncrementFlags {
  readonly min?: string;
  readonly max?: string;
  readonly ttl?: string;
}

export const incrementCommand = (): Command =>
  new Command('increment')
    .description('Add to a counter and print its new value (exit code 8 if that would be out of range)')
    .argument('<key>', 'key, 1 to 1024 bytes', takeText('key'))
    .argument('[amount]', 'integer to add, such as 5 or -5 (default: 1)')
    .option('--min <N>', 'fail if the result would be below this')
    .option('--max <N>', 'fail if the result would be above this')
    .option('--ttl <TIME>', 'if this creates the key, expire it after 500ms, 30s, 5m, 2h, 1d, ...')
    .action(async (key: string, amount: string | undefined, flags: IncrementFlags, command: Command) => {
      const session = sessionOptions(command);
      const by = parseAmount('amount', amount ?? '1');
      const min = flags.min === undefined ? undefined : parseAmount('--min', flags.min);
      const max = flags.max === undefined ? undefined : parseAmount('--max', flags.max);
      if (min !== undefined && max !== undefined && min > max) throw usageFailure(`--min ${min} is above --max ${max}`);
      const ttlMs = flags.ttl === undefined ? undefined : parseDurationMs('--ttl', flags.ttl);
      const write = {
        type: 'increment',
        key,
        by,
        ttlMs,
        ...(min !== undefined && { min }),
        ...(max !== undefined && { max }),
      } as const;
      // Unlike `increment`, a transaction also returns the version and the expiry.
      const result = await withClient(session, (client) => client.txn({ writes: [write] }));
      if (!result.ok) {
        const expiry = result.expiresAtMs ? ` It expires at ${expiryText(result.expiresAtMs)}.` : '';
        throw new CommandFailure('OUT_OF_RANGE', `${outOfBoundsText({ by, min, max })}.${expiry}`);
      }
      const written = result.writes[0]!;
      await writeResult(session.output, {
        json: { key, ...writeResultJson('increment', written) },
        table: { KEY: keyCell(key), VALUE: String(written.value), VERSION: formatVersion(written.version) },
        plain: String(written.value),
      });
    });
