// norikv usage: which prefixes and keys take the space.
import { Command } from 'commander';
import { parseInteger, parseNumber, takePrefix } from './arguments.js';
import { usageFailure } from './failure.js';
import { sessionOptions } from './session.js';

interface UsageFlags {
  readonly prefix?: string;
  readonly depth: string;
  readonly separators: string;
  readonly limit: string;
  readonly maxMbPerS: string;
}

export const usageCommand = (): Command =>
  new Command('usage')
    .description('Show keys, bytes and keys without a TTL by prefix, and the largest keys')
    .option('--prefix <TEXT>', 'count only keys with this prefix', takePrefix)
    .option('--depth <N>', 'group by this many parts of the key after --prefix', '1')
    .option('--separators <CHARACTERS>', 'the characters that end a part', ':/')
    .option('--limit <N>', 'show this many prefixes, and add up the others', '20')
    .option('--max-mb-per-s <N>', 'limit of the scan in MiB/s; 0 for none', '32')
    .action(async (flags: UsageFlags, command: Command) => {
      const session = sessionOptions(command);
      const { prefix = '', separators } = flags;
      if (!/^\p{ASCII}+$/u.test(separators)) throw usageFailure('--separators needs one or more ASCII characters');
      const depth = parseInteger('--depth', flags.depth, 0, 32);
      const limit = parseInteger('--limit', flags.limit, 1, 10_000);
      const bytesPerSecond = 2 ** 20 * parseNumber('--max-mb-per-s', flags.maxMbPerS, 0, 100_000);
      const { runUsage } = await import('./usage/run.js');
      await runUsage({ prefix, separators, depth, limit }, bytesPerSecond, session);
    });
