// norikv cert: creates, renews and inspects certificates and shared secrets. It contacts no node.
import { isIP } from 'node:net';
import { join } from 'node:path';
import { domainToASCII } from 'node:url';
import { Command } from 'commander';
import type { Secret, Step } from '../adapters/pki/rotation.js';
import { parseAddress } from '../config/address.js';
import { SETTINGS } from '../config/settings.js';
import { shown, trimmed } from '../config/text.js';
import { parseChoice, parseInteger, refuseToken } from './arguments.js';
import { usageFailure } from './failure.js';
import { type OutputFormat, quoted, writeError, writeResult } from './output.js';
import { certsDirOf, outputFormatOf } from './session.js';

const DIR_DEFAULT = 'certs';
const DAY_MS = 86_400_000;
const DAYS_MAX = 36_500;
const HOSTS_MAX = 100;
const SECRETS: readonly Secret[] = ['ca', 'gossip-key', 'root-token'];
const STEPS: readonly Step[] = ['add', 'promote', 'remove'];

export const certCommand = (): Command =>
  new Command('cert')
    .description(`Manage certificates and shared secrets in --certs-dir (default: ./${DIR_DEFAULT})`)
    .addCommand(initCommand())
    .addCommand(nodeCommand())
    .addCommand(rotateCommand())
    .addCommand(showCommand());

const optionsOf = (command: Command): { readonly dir: string; readonly output: OutputFormat } => ({
  dir: certsDirOf(command) ?? DIR_DEFAULT,
  output: outputFormatOf(command),
});

/** The command to run next, for the same directory. */
const followUp = (command: Command, args: string): string => {
  const option = command.optsWithGlobals().certsDir === undefined ? '' : ` --certs-dir ${quoted(certsDirOf(command)!)}`;
  return `norikv cert ${args}${option}`;
};

const endAfter = (days: string): number => Date.now() + parseInteger('--days', days, 1, DAYS_MAX) * DAY_MS;

const initCommand = (): Command =>
  new Command('init')
    .description('Create the CA, the gossip key and the root token of a cluster')
    .option('--days <N>', 'days until the CA expires', '3650')
    .action(async (flags: { readonly days: string }, command: Command) => {
      const { dir, output } = optionsOf(command);
      const { initCaDirectory } = await import('../adapters/pki/ca-directory.js');
      await initCaDirectory(dir, { notAfterMs: endAfter(flags.days) });
      const caKey = join(dir, 'ca.key');
      const rootToken = join(dir, 'root.token');
      await writeResult(output, {
        json: { dir, caKey, rootToken },
        table: { DIRECTORY: dir, 'CA KEY': caKey, 'ROOT TOKEN': rootToken },
        plain:
          `OK ${dir}\nKeep ${caKey} and ${rootToken} secret; nodes do not need them.\n` +
          `Next, for each node: ${followUp(command, 'node NODE-ID HOST...')}`,
      });
    });

const nodeCommand = (): Command =>
  new Command('node')
    .description("Create a node's directory, or renew its certificate")
    .argument('<node-id>', 'ID of the node, and name of its directory')
    .argument('[host...]', 'names and IP addresses by which clients reach it (default: keep the current ones)')
    .option('--days <N>', 'days until the certificate expires', '365')
    .option('--new-key', 'also replace the private key')
    .action(async (id: string, given: string[], flags: { days: string; newKey?: true }, command: Command) => {
      const { dir, output } = optionsOf(command);
      const nodeId = parseNodeId(id);
      const named = parseHosts(given);
      const notAfterMs = endAfter(flags.days);
      const { LOOPBACK_HOSTS, describeNodeCertificate, writeNodeDirectory } = await import(
        '../adapters/pki/ca-directory.js'
      );
      const nodeDir = await writeNodeDirectory(dir, nodeId, {
        notAfterMs,
        newKey: flags.newKey === true,
        ...(named.length === 0 ? {} : { hosts: [...named, ...LOOPBACK_HOSTS] }),
      });
      const { hosts, expiresMs } = await describeNodeCertificate(nodeDir);
      if (named.length === 0 && isIP(nodeId) !== 0) {
        writeError(`norikv: ${nodeId} was taken as the node ID. Hosts follow it: NODE-ID HOST...`);
      }
      const expires = new Date(expiresMs).toISOString();
      await writeResult(output, {
        json: { nodeId, dir: nodeDir, hosts, expires },
        table: { NODE: nodeId, DIRECTORY: nodeDir, EXPIRES: expires.slice(0, 10), HOSTS: hosts.join(' ') },
        plain: `OK ${nodeDir}: valid until ${expires.slice(0, 10)} for ${hosts.join(', ')}`,
      });
    });

const rotateCommand = (): Command =>
  new Command('rotate')
    .description('Run one of the three steps that replace a shared secret')
    .argument('<secret>', SECRETS.join(', '))
    .argument('<step>', `${STEPS.join(', ')}; in this order`)
    .action(async (secretText: string, stepText: string, _: unknown, command: Command) => {
      const { dir, output } = optionsOf(command);
      const secret = parseChoice('secret', secretText, SECRETS);
      const step = parseChoice('step', stepText, STEPS);
      const { rotate } = await import('../adapters/pki/rotation.js');
      const nodeIds = await rotate(dir, secret, step);
      await writeResult(output, {
        json: { secret, step, dir, nodeIds },
        table: { SECRET: secret, STEP: step, NODES: nodeIds.join(' ') },
        plain: [
          `OK updated ${['', ...nodeIds].map((id) => join(dir, id)).join(', ')}`,
          ...nextSteps(command, dir, secret, step),
        ].join('\n'),
      });
    });

const nextSteps = (command: Command, dir: string, secret: Secret, step: Step): string[] => {
  const next = STEPS[STEPS.indexOf(step) + 1];
  return [
    "Copy each node's directory to its machine, and wait until every node has logged the reload.",
    ...(secret === 'ca' && step === 'add' ? [`Give ${join(dir, 'ca.crt')} to all clients, and restart them.`] : []),
    ...(secret === 'root-token' && step === 'promote' ? [`The new root token is in ${join(dir, 'root.token')}.`] : []),
    ...(next === undefined ? [] : [`Then run: ${followUp(command, `rotate ${secret} ${next}`)}`]),
  ];
};

const showCommand = (): Command =>
  new Command('show')
    .description('Show certificates and check them as a node would (exit code 1 if one is unusable)')
    .argument('[node-id]', "check only this node (default: all, or the first name in a node's certificate)")
    .action(async (id: string | undefined, _: unknown, command: Command) => {
      const { dir, output } = optionsOf(command);
      const { showCertificates } = await import('./cert-show.js');
      await showCertificates(dir, id === undefined ? undefined : parseNodeId(id), output);
    });

export const parseNodeId = (text: string): string => {
  const { kind } = SETTINGS.find(({ key }) => key === 'node-id')!;
  const { pattern, allowed } = kind as Extract<typeof kind, { readonly pattern: RegExp }>;
  if (pattern.test(trimmed(refuseToken('node-id', text)))) return trimmed(text);
  throw usageFailure(`node-id: ${shown(text)} is not allowed; allowed: ${allowed}`);
};

/** Accepts hosts as they appear in endpoints too: in lists with commas, and with a scheme or a port. */
export const parseHosts = (given: readonly string[]): string[] => {
  const hosts = given
    .flatMap((list) => trimmed(refuseToken('host', list)).split(/[\s,]+/))
    .filter((text) => text !== '');
  if (hosts.length > HOSTS_MAX) throw usageFailure(`host: ${hosts.length} are too many; allowed: at most ${HOSTS_MAX}`);
  if (hosts.length === 0 && given.length > 0) throw usageFailure('host: the argument is empty');
  return hosts.map(parseHost);
};

const parseHost = (text: string): string => {
  const bare = trimmed(text).replace(/^https?:\/\/([^/]*)\/?$/i, '$1');
  const wildcard = bare.startsWith('*.') ? '*.' : '';
  const name = bare.slice(wildcard.length).replace(/^[^:]*\P{ASCII}[^:]*/u, (unicode) => domainToASCII(unicode));
  const address = isIP(name) === 6 ? parseAddress(`[${name}]:1`) : (parseAddress(name) ?? parseAddress(`${name}:1`));
  const host = address?.host.toLowerCase().replace(/\.$/, '');
  if (host === '0.0.0.0' || host === '::') {
    throw usageFailure(`host: ${shown(text)} is only a listen address; name the address that clients connect to`);
  }
  if (host !== undefined && !host.includes('%') && (wildcard === '' || isIP(host) === 0)) return wildcard + host;
  throw usageFailure(`host: ${shown(text)} is not allowed; allowed: a host name, *.DOMAIN or an IP address`);
};
