// norikv touch KEY

import { Command } from 'commander';
import { stateText, writeResultJson } from '../adapters/http/result-json.js';
import { formatVersion } from '../adapters/http/version-text.js';
import { parseDurationMs, parseVersion, takeText } from './arguments.js';
import { CommandFailure, usageFailure } from './failure.js';
import { expiryText, keyCell, writeJson, writeResult } from './output.js';
import { sessionOptions, withClient } from './session.js';
import { keyNotFound } from './wildcards.js';

interface TouchFlags {
  readonly ttl?: string;
  readonly persist?: true;
  readonly ifVersion?: string;
}

export const touchCommand = (): Command =>
  new Command('touch')
    .description('Replace the expiry of a key, and keep its value and version (exit code 3 if it does not exist)')
    .argument('<key>', 'key, 1 to 1024 bytes', takeText('key'))
    .option('--ttl <TIME>', 'expire the key after 500ms, 30s, 5m, 2h, 1d, ...')
    .option('--persist', 'remove the expiry')
    .option('--if-version <TERM.INDEX>', 'touch only if the key has this version')
    .action(async (key: string, flags: TouchFlags, command: Command) => {
      const session = sessionOptions(command);
      if ((flags.ttl === undefined) === (flags.persist === undefined)) {
        throw usageFailure('give either --ttl TIME, or --persist to remove the expiry');
      }
      const ttlMs = flags.ttl === undefined ? null : parseDurationMs('--ttl', flags.ttl);
      const checks =
        flags.ifVersion === undefined ? [] : [{ key, version: parseVersion('--if-version', flags.ifVersion) }];
      // Unlike `touch`, a transaction also returns the version and the expiry.
      const result = await withClient(session, (client) =>
        client.txn({ checks, writes: [{ type: 'touch', key, ttlMs }] }),
      );
      if (!result.ok && result.failed.reason === 'check') {
        throw new CommandFailure('VERSION_MISMATCH', `--if-version failed: the key ${stateText(result.current)}.`);
      }
      if (!result.ok) {
        if (session.output === 'json') await writeJson({ key, found: false });
        throw keyNotFound(key);
      }
      const written = result.writes[0]!;
      const version = formatVersion(written.version);
      await writeResult(session.output, {
        json: { key, found: true, ...writeResultJson('touch', written) },
        table: { KEY: keyCell(key), VERSION: version, EXPIRES: expiryText(written.expiresAtMs) },
        plain: `OK ${version}`,
      });
    });
