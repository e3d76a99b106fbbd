// norikv compact [NODE-ID...]
import { Command } from 'commander';
import { trimmed } from '../config/text.js';
import { parseInteger, refuseToken } from './arguments.js';
import { sessionOptions } from './session.js';

const MIB = 1024 * 1024;
const MB_PER_S_MAX = 1_000_000;

export const compactCommand = (): Command =>
  new Command('compact')
    .description('Free the disk space of deleted, overwritten and expired values, one node at a time')
    .argument('[node-id...]', 'nodes to compact, each with all its workers (default: all nodes)')
    .option('--max-mb-per-s <N>', 'limit on reading tables, in MiB/s; 0 is unlimited', '32')
    .action(async (names: readonly string[], flags: { readonly maxMbPerS: string }, command: Command) => {
      const session = sessionOptions(command);
      const parts = names.flatMap((text) => refuseToken('node-id', text).split(',')).map(trimmed);
      const options = {
        // `n1, n2` has an empty part. An empty shell variable alone must not stand for all nodes.
        nodeIds: parts.some(Boolean) ? parts.filter(Boolean) : parts,
        bytesPerSecond: BigInt(MIB * parseInteger('--max-mb-per-s', flags.maxMbPerS, 0, MB_PER_S_MAX)),
      };
      await (await import('./compact/run.js')).runCompact(session, options);
    });
