// norikv put KEY VALUE

import { Command } from 'commander';
import type { NoriError } from 'norikv-client';
import { LIMITS } from 'norikv-protocol';
import { formatVersion } from '../adapters/http/version-text.js';
import { readBounded } from '../adapters/process/bounded-input.js';
import { parseDurationMs, parseVersion, takeText } from './arguments.js';
import { parseZonedTime } from './backup/time.js';
import { CommandFailure, EXIT, usageFailure } from './failure.js';
import { keyCell, writeResult } from './output.js';
import { sessionOptions, withClient } from './session.js';

interface PutFlags {
  readonly ttl?: string;
  readonly expiresAt?: string;
  readonly keepTtl?: boolean;
  readonly ifAbsent?: boolean;
  readonly ifVersion?: string;
}

export const putCommand = (): Command =>
  new Command('put')
    .description('Write a value and print its version')
    .argument('<key>', 'key, 1 to 1024 bytes', takeText('key'))
    .argument('<value>', 'value, or - to read it from stdin', takeText('value'))
    .option('--ttl <TIME>', 'expire the key after 500ms, 30s, 5m, 2h, 1d, ...')
    .option('--expires-at <TIME>', 'expire the key at a time with a zone, such as 2030-03-01T14:30:00Z')
    .option('--keep-ttl', 'keep the expiry; the key must exist')
    .option('--if-absent', 'write only if the key does not exist')
    .option('--if-version <TERM.INDEX>', 'write only if the key has this version')
    .action(async (key: string, value: string, flags: PutFlags, command: Command) => {
      const session = sessionOptions(command);
      if (flags.ifAbsent && flags.ifVersion !== undefined) {
        throw usageFailure('--if-absent and --if-version are mutually exclusive');
      }
      if (flags.keepTtl && flags.ttl !== undefined) throw usageFailure('--keep-ttl and --ttl are mutually exclusive');
      if (flags.expiresAt !== undefined && (flags.keepTtl || flags.ttl !== undefined))
        throw usageFailure('--expires-at, --ttl and --keep-ttl are mutually exclusive');
      const conditions = {
        expiresAtMs: flags.expiresAt === undefined ? undefined : parseZonedTime('--expires-at', flags.expiresAt),
        keepTtl: flags.keepTtl,
        ...(flags.ttl === undefined ? {} : { ttlMs: parseDurationMs('--ttl', flags.ttl) }),
        ...(flags.ifAbsent ? { ifAbsent: true } : {}),
        ...(flags.ifVersion === undefined ? {} : { ifVersion: parseVersion('--if-version', flags.ifVersion) }),
      };
      const bytes = value === '-' ? await readStdin() : value;
      const { version } = await withClient(session, (client) => client.put(key, bytes, conditions)).catch(
        (error: NoriError) => {
          // In other commands, this code stands for an existing file or user.
          throw error.code === 'ALREADY_EXISTS' ? new CommandFailure(error.code, error.message, EXIT.rejected) : error;
        },
      );
      await writeResult(session.output, {
        json: { key, version },
        table: { KEY: keyCell(key), VERSION: formatVersion(version) },
        plain: `OK ${formatVersion(version)}`,
      });
    });

const readStdin = async (): Promise<Uint8Array> => {
  const value = await readBounded(process.stdin, LIMITS.valueBytesMax);
  if (value !== undefined) return value;
  throw new CommandFailure('INVALID_ARGUMENT', `The value exceeds the limit of ${LIMITS.valueBytesMax} bytes.`);
};
