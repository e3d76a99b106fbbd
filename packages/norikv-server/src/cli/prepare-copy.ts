// norikv prepare-copy: makes a copied data directory safe to start in place of its original.
import { randomInt } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { Command } from 'commander';
import type { PreparedCopy } from '../backup/prepare-copy.js';
import { countGroups } from '../domain/cluster/groups.js';
import { IDENTITY_FILE } from '../domain/cluster/identity-file.js';
import { usageFailure } from './failure.js';
import { addDataKeyOptions, addSettingOptions, loadNodeConfig } from './node-options.js';
import { writeResult } from './output.js';
import { outputFormatOf } from './session.js';

interface PrepareFlags extends Readonly<Record<string, unknown>> {
  readonly minTerm?: string;
}

export const prepareCopyCommand = (): Command =>
  addDataKeyOptions(addSettingOptions(new Command('prepare-copy'), []), "the copy's")
    .description('Make a copied data directory safe to start, so that versions and fencing tokens do not repeat')
    .option('--data-dir <DIR>', 'the copied data directory (default: as for start; env: NORIKV_DATA_DIR)')
    .option('--min-term <N>', 'raise the Raft terms at least to N (default: the seconds since 1970)')
    .action(async (flags: PrepareFlags, command: Command) => {
      const output = outputFormatOf(command);
      const minTerm = flags.minTerm === undefined ? undefined : parseTerm(flags.minTerm);
      // The command listens nowhere, so it accepts addresses that the node's own flags will secure.
      const { config } = await loadNodeConfig({ ...flags, insecure: true });
      const { encryptedFileSystem, nodeFileSystem, systemClock: clock } = await import('nori-io');
      const { findDataDir } = await import('../adapters/storage/data-dir.js');
      const { prepareCopy } = await import('../backup/prepare-copy.js');
      const { loadNodeKeys, neededKeyIds } = await import('../adapters/storage/node-keys.js');
      const dir = await findDataDir(nodeFileSystem, config.dataDir);
      // A copy in plaintext stays so, because it may be meant for an earlier release.
      const isEncrypted = (await neededKeyIds(nodeFileSystem, dir)).length > 0;
      const keys = isEncrypted ? await loadNodeKeys(config, nodeFileSystem, dir) : undefined;
      const fs = keys ? encryptedFileSystem(nodeFileSystem, keys) : nodeFileSystem;
      await becomeOwnerOf(dir);
      process.umask(0o077);
      const prepared = await prepareCopy({ dir, minTerm, fs, clock, random: () => randomInt(2 ** 32) / 2 ** 32 });
      const { nodeId, clusterId, groups, term } = prepared;
      await writeResult(output, {
        json: { dataDir: dir, ...prepared },
        table: { NODE: nodeId, CLUSTER: clusterId, GROUPS: String(groups), TERM: String(term) },
        plain: describe(dir, prepared),
      });
    });

/** A term never falls again, so the limit also keeps out a time in milliseconds. */
const parseTerm = (text: string): number => {
  if (/^\d{1,12}$/.test(text.trim())) return Number(text);
  throw usageFailure('--min-term must be a whole number of up to 12 digits: the part of a version before the dot.');
};

/** Root continues as the node's user, so that even a killed command leaves no file that the node cannot open. */
const becomeOwnerOf = async (dir: string): Promise<void> => {
  if (process.geteuid?.() !== 0) return;
  // The directory itself belongs to root if it is a mounted volume. `prepareCopy` reports a missing file.
  const owner = await stat(`${dir}/${IDENTITY_FILE}`).catch(() => undefined);
  if (owner === undefined || owner.uid === 0) return;
  process.setgroups!([owner.gid, (await stat(dir)).gid]);
  process.setgid!(owner.gid);
  process.setuid!(owner.uid);
};

const describe = (dir: string, { nodeId, groups, term, otherNodes }: PreparedCopy): string =>
  `Prepared ${dir} of node ${nodeId}: raised ${countGroups(groups)} to term ${term}.\n` +
  (otherNodes.length === 0
    ? 'You can start the node.'
    : `Start the nodes once the copies of ${otherNodes.join(', ')} are prepared too.`);
