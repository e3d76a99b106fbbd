// norikv prepare: creates a cluster's secrets, and a folder to install on each of its machines. It contacts no node.
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { Command } from 'commander';
import { shown, trimmed } from '../config/text.js';
import { parseHosts, parseNodeId } from './cert.js';
import { usageFailure } from './failure.js';
import { formatTable, writeError, writeJson, writeOut } from './output.js';
import type { NodeName } from './prepare/node-folders.js';
import { outputFormatOf } from './session.js';

interface PrepareFlags {
  readonly backupTo?: string;
  readonly continuous?: boolean;
  readonly allowOlder?: true;
  readonly certsDir?: string;
}

export const prepareCommand = (): Command =>
  new Command('prepare')
    .description("Create a cluster's secrets in this directory, and a folder to install for each node")
    .argument('[node...]', 'HOST, or ID=HOST; the default ID is the first part of the name (default: the same nodes)')
    .option('--backup-to <DEST>', 'add nightly backups to this directory or s3://BUCKET/PREFIX; needs backup.token')
    .option('--continuous', 'take those backups every 10 s instead of nightly')
    .option('--no-continuous', 'return to nightly backups')
    .option('--allow-older', 'accept secrets from before a rotation')
    .action(async (given: string[], flags: PrepareFlags, command: Command) => {
      const output = outputFormatOf(command);
      // The variable is ignored, because it may be left from another cluster.
      if (flags.certsDir !== undefined && resolve(flags.certsDir) !== resolve('certs')) {
        throw usageFailure(
          '--certs-dir: this command uses ./certs; run it in the directory that is to hold the secrets',
        );
      }
      const request = {
        nodes: parseNodes(given),
        backupTo: flags.backupTo === undefined ? undefined : parseDestination(flags.backupTo),
        isContinuous: flags.continuous,
        allowsOlder: flags.allowOlder === true,
      };
      const { prepareFolders } = await import('./prepare/node-folders.js');
      const { created, notes: remarks, nodes } = await prepareFolders(request);
      for (const remark of remarks) writeError(remark);
      if (output === 'json') return writeJson({ created, nodes });
      const rows = nodes.map(({ nodeId, dir, endpoint, backups, continuous }) => [
        nodeId,
        dir,
        endpoint,
        `${backups ?? '-'}${continuous ? ' (continuous)' : ''}`,
      ]);
      const table = formatTable([['NODE', 'FOLDER', 'ENDPOINT', 'BACKUPS'], ...rows]);
      const notes = [
        created.length === 0
          ? 'All secrets were kept.'
          : `Created ${created.join(', ')}. Store copies away from the cluster: a lost key cannot be recovered.`,
        'Install the folders with `norikv deploy`. To connect from here: . ./client.env',
      ];
      await writeOut(output === 'table' ? table : `${table}${notes.join('\n')}\n`);
    });

export const parseNodes = (given: readonly string[]): NodeName[] => {
  const words = given.flatMap((list) => trimmed(list).split(/[\s,]+/)).filter((word) => word !== '');
  const nodes = words.map((word) => {
    const at = word.indexOf('=');
    const address = trimmed(word.slice(at + 1));
    const [host] = parseHosts([address]) as [string];
    if (host.startsWith('*') || (isIP(address) === 0 && /:\d+\/?$/.test(address))) {
      throw usageFailure(`node: ${shown(word)} is not allowed; name one machine, and set any ports in its norikv.yaml`);
    }
    if (at < 0 && isIP(host) !== 0) throw usageFailure(`node: ${host} needs a node ID, as in db1=${host}`);
    return { nodeId: parseNodeId(at < 0 ? host.split('.')[0]! : word.slice(0, at)), host };
  });
  // Some file systems ignore the case of a folder's name.
  for (const names of [nodes.map(({ nodeId }) => nodeId.toLowerCase()), nodes.map(({ host }) => host)]) {
    const twice = names.find((name, at) => names.indexOf(name) < at);
    if (twice !== undefined)
      throw usageFailure(`node: ${twice} is given twice; each ID=HOST needs its own ID and host`);
  }
  return nodes;
};

/** It is written to a file that systemd and a shell script read, so it must need no quoting. */
const parseDestination = (text: string): string => {
  if (/^(\/|s3:\/\/)[\w%+=,./-]+$/.test(trimmed(text))) return trimmed(text);
  throw usageFailure(
    "--backup-to: give an absolute path on the node's machine, or s3://BUCKET/PREFIX, with only letters, digits and _%+=,./-",
  );
};
