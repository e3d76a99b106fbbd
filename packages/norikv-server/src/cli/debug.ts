// norikv debug bundle: collects diagnostics from all reachable nodes into one archive, without keys or values.
import { writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { Command } from 'commander';
import { asSentence } from '../domain/punctuation.js';
import type { NodeDiagnostics } from './debug/collect.js';
import { CommandFailure } from './failure.js';
import { loadNodeConfig } from './node-options.js';
import { formatTable, writeJson, writeOut } from './output.js';
import { sessionOptions } from './session.js';

/** Settings with matching names are omitted from the bundle. */
const SECRET = /key|password|secret|token/;

export const debugCommand = (): Command =>
  new Command('debug').description('Troubleshooting tools').addCommand(bundleCommand());

const bundleCommand = (): Command =>
  new Command('bundle')
    .description('Collect diagnostics from all nodes into an archive, without keys or values')
    .argument('[file]', 'archive to create (default: norikv-debug-TIME.tar.gz)')
    .option('--config <FILE>', 'YAML configuration of the node on this machine (env: NORIKV_CONFIG)')
    .action(async (given: string | undefined, flags: { readonly config?: string }, command: Command) => {
      const session = sessionOptions(command);
      const [{ collectDiagnostics }, { describeMachine }, { packTar }] = await Promise.all([
        import('./debug/collect.js'),
        import('./debug/machine.js'),
        import('modern-tar'),
      ]);
      const nowMs = Date.now();
      const name = `norikv-debug-${new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, '')}`;
      const file = given ?? `${name}.tar.gz`;
      const { nodes, lastHour, refusal } = await collectDiagnostics(session);
      const files = [
        { path: 'README.txt', content: readme(nodes) },
        { path: 'machine.json', content: jsonText(describeMachine()) },
        { path: 'config.json', content: jsonText(await settings(flags)) },
        ...(lastHour === undefined ? [] : [{ path: 'last-hour.json', content: lastHour }]),
        ...nodes.flatMap((node) =>
          Array.from(node.files, ([path, content]) => ({ path: `nodes/${folderOf(node.name)}/${path}`, content })),
        ),
      ];
      const entries = files.map(({ path, content }) => ({
        header: { name: `${name}/${path}`, size: Buffer.byteLength(content), mode: 0o600, mtime: new Date(nowMs) },
        body: content,
      }));
      await save(file, await promisify(gzip)(await packTar(entries)));
      const summary = nodes.map((node) => ({ node: node.name, missing: Object.fromEntries(node.missing) }));
      if (session.output === 'json') await writeJson({ file: resolve(file), nodes: summary });
      else if (session.output === 'table') {
        await writeOut(formatTable([['NODE', 'MISSING'], ...nodes.map((node) => [node.name, missingOf(node) ?? '-'])]));
      } else await writeOut(`OK ${file}\n${missingText(nodes)}`);
      if (nodes.every((node) => node.files.size === 0)) {
        const cause = asSentence(refusal?.message ?? 'No node responded');
        throw new CommandFailure(refusal?.code ?? 'UNAVAILABLE', `${cause} ${file} describes only this machine.`);
      }
    });

const save = async (file: string, bytes: Uint8Array): Promise<void> => {
  try {
    await writeFile(file, bytes, { flag: 'wx', mode: 0o600 });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    throw new CommandFailure('ALREADY_EXISTS', `${file} already exists. Choose another file name.`);
  }
};

/** The output of `norikv config print`. Errors are omitted, because they can quote the configuration file. */
const settings = async (flags: { readonly config?: string }): Promise<unknown> => {
  try {
    const loaded = await loadNodeConfig(flags);
    const { configObject } = await import('../config/print.js');
    return Object.fromEntries(Object.entries(configObject(loaded)).filter(([key]) => !SECRET.test(key)));
  } catch {
    return { error: 'The configuration is invalid. Run `norikv config print` for details.' };
  }
};

const jsonText = (value: unknown): string => `${JSON.stringify(value, undefined, 2)}\n`;

/** Node names come from the network and must not escape their folder. */
const folderOf = (name: string): string => name.replace(/^\.|[^\w.-]/g, '_').slice(0, 63);

/** Lists a node's missing files, grouped by reason. */
const missingOf = ({ files, missing }: NodeDiagnostics): string | undefined => {
  if (missing.size === 0) return undefined;
  const reasons = [...new Set(missing.values())];
  if (files.size === 0) return `everything: ${reasons.join('; ')}`;
  const filesOf = (reason: string) => [...missing.keys()].filter((file) => missing.get(file) === reason).join(', ');
  return reasons.map((reason) => `${filesOf(reason)}: ${reason}`).join('; ');
};

const missingText = (nodes: readonly NodeDiagnostics[]): string =>
  nodes
    .filter(({ missing }) => missing.size > 0)
    .map((node) => `missing from ${node.name}: ${missingOf(node)}\n`)
    .join('');

const readme = (nodes: readonly NodeDiagnostics[]): string => `NoriKV debug bundle.
It contains node names and addresses, but no keys, values, tokens or private keys.

machine.json         versions, platform and limits of the machine that ran the command
config.json          effective settings for a node on that machine
last-hour.json       the dashboard's metrics and events for all nodes
nodes/NAME/
  health.json        /health: readiness, problems and storage statistics
  status.json        the Admin.Status response from the client port
  cluster.json       /meta/cluster: members, and the leader of each shard
  metrics.txt        /metrics
  events.json        recent events, oldest first

${missingText(nodes) || 'All nodes responded.\n'}`;
