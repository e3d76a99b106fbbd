// The directory of a cluster's CA, from which each node's directory is derived:
//
//   ca.key, root.token                        stay with the operator
//   ca.crt, gossip.key, root-token.sha256     shared: copied to every node's directory
//   NAME/                                     a node's `certs-dir`: the shared files, tls.crt and tls.key
//   .next/, .retired/                         secrets that a rotation has added, and has replaced
import { createHash, createPrivateKey, type KeyObject, randomBytes, X509Certificate } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import {
  type CertificateRequest,
  createCa,
  DAY_MS,
  hostsOf,
  issueCertificate,
  type KeyPair,
  NODE_DAYS,
  type Validity,
} from './certificates.js';
import { PkiError } from './pki-error.js';
import { type Files, readIfPresent, withLock, writeFiles } from './secret-files.js';

const SHARED_FILES = ['ca.crt', 'gossip.key', 'root-token.sha256'] as const;
/** The names by which a node is reached from its own machine. */
export const LOOPBACK_HOSTS: readonly string[] = ['localhost', '127.0.0.1', '::1'];

export const newGossipKey = (): string => randomBytes(32).toString('base64');
export const newRootToken = (): string =>
  `nkv_${randomBytes(6).toString('hex')}_${randomBytes(32).toString('base64url')}`;
export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

export interface CaDirectory {
  readonly ca: KeyPair;
  readonly rootToken: string;
}

/** Creates a CA, a gossip key and a root token in `dir`. @throws PkiError `ALREADY_EXISTS` */
export const initCaDirectory = async (dir: string, validity: Validity = {}): Promise<CaDirectory> => {
  const [ca, rootToken] = [await createCa(validity), newRootToken()];
  const files: Files = [
    [join(dir, 'ca.key'), ca.key],
    [join(dir, 'root.token'), `${rootToken}\n`],
    [join(dir, 'gossip.key'), `${newGossipKey()}\n`],
    [join(dir, 'root-token.sha256'), `${sha256(rootToken)}\n`],
    [join(dir, 'ca.crt'), ca.cert],
  ];
  await mkdir(dir, { recursive: true, mode: 0o700 });
  await withLock(dir, async () => {
    const existing = files.findLast(([path]) => existsSync(path));
    if (existing === undefined) return writeFiles(files);
    throw new PkiError(
      'ALREADY_EXISTS',
      `${existing[0]} already exists, and nothing was changed. To replace the CA of a cluster, use ` +
        '`norikv cert rotate`. For another cluster, choose another --certs-dir.',
    );
  });
  return { ca, rootToken };
};

export interface NodeDirectoryOptions extends Validity, Pick<CertificateRequest, 'withoutSans'> {
  /** Names besides the node ID. Default: those of the current certificate, or else {@link LOOPBACK_HOSTS}. */
  readonly hosts?: readonly string[];
  /** Replaces the private key too. */
  readonly newKey?: boolean;
}

/**
 * Creates the directory of a node below the CA's directory `dir`, or renews its certificate. Returns its path. A
 * renewal keeps the key, so that it replaces one file.
 * @throws PkiError
 */
export const writeNodeDirectory = (dir: string, nodeId: string, options: NodeDirectoryOptions = {}): Promise<string> =>
  changeCaDirectory(dir, async () => {
    const nodeDir = join(dir, nodeId);
    if (statSync(nodeDir, { throwIfNoEntry: false })?.isDirectory() === false) {
      throw new PkiError('ALREADY_EXISTS', `${nodeDir} is a file. Choose another node ID.`);
    }
    const ca = signerOf(dir, await readRequired(dir, 'ca.crt'), await readRequired(dir, 'ca.key'));
    const files = [...(await nodeFiles(dir, ca, nodeId, options))];
    for (const name of SHARED_FILES) files.unshift([join(nodeDir, name), await readRequired(dir, name)]);
    await writeFiles(files);
    return nodeDir;
  });

/** Locks a directory that holds a CA, and runs `change`. */
export const changeCaDirectory = async <T>(dir: string, change: () => Promise<T>): Promise<T> => {
  await readRequired(dir, 'ca.crt');
  return withLock(dir, change);
};

export const readRequired = async (dir: string, name: string): Promise<string> => {
  const text = await readIfPresent(join(dir, name));
  if (text !== undefined) return text;
  const advice = existsSync(join(dir, 'ca.crt'))
    ? 'Set --certs-dir to the directory that `norikv cert init` created, or restore the file from a backup.'
    : 'Run `norikv cert init` first, or set --certs-dir to the directory that it created.';
  throw new PkiError('FAILED_PRECONDITION', `${join(dir, name)} does not exist. ${advice}`);
};

/** The IDs of the nodes that have a directory below `dir`. */
export const nodeIdsOf = async (dir: string): Promise<string[]> =>
  (await readdir(dir)).filter((name) => !name.startsWith('.') && existsSync(join(dir, name, 'tls.crt'))).sort();

/** When the certificate in a node's directory expires. Undefined if it is missing or damaged. */
export const expiryOf = async (nodeDir: string): Promise<number | undefined> => {
  const [cert] = certificatesOf((await readIfPresent(join(nodeDir, 'tls.crt'))) ?? '');
  return cert && Date.parse(cert.validTo);
};

export const describeNodeCertificate = async (nodeDir: string): Promise<{ hosts: string[]; expiresMs: number }> => ({
  hosts: await hostsOf(await readRequired(nodeDir, 'tls.crt')),
  expiresMs: (await expiryOf(nodeDir))!,
});

/** A copy of a private key that is about to be replaced. */
export const retiredCopy = (dir: string, name: string, text: string): Files[number] => [
  join(dir, '.retired', `${sha256(text).slice(0, 12)}-${name}`),
  text,
];

/** The files with a new certificate for a node. */
export const nodeFiles = async (
  dir: string,
  ca: KeyPair,
  nodeId: string,
  { newKey, hosts, ...options }: NodeDirectoryOptions,
): Promise<Files> => {
  const [certPath, keyPath] = [join(dir, nodeId, 'tls.crt'), join(dir, nodeId, 'tls.key')];
  const oldKey = await readIfPresent(keyPath);
  const isKept = oldKey !== undefined && newKey !== true;
  if (isKept) parseKey(keyPath, oldKey, 'Add --new-key to replace it.');
  const caEndMs = Date.parse(new X509Certificate(ca.cert).validTo);
  if (caEndMs <= Date.now() && options.notAfterMs === undefined) {
    throw new PkiError('FAILED_PRECONDITION', `The CA in ${dir} has expired. Replace it with \`norikv cert rotate\`.`);
  }
  const { cert, key } = await issueCertificate(ca, {
    ...options,
    nodeId,
    hosts: hosts ?? (await currentHosts(certPath, nodeId)),
    notAfterMs: Math.min(options.notAfterMs ?? Date.now() + NODE_DAYS * DAY_MS, caEndMs),
    ...(isKept ? { key: oldKey } : {}),
  });
  if (isKept) return [[certPath, cert]];
  const retired = oldKey === undefined ? [] : [retiredCopy(dir, `${nodeId}.key`, oldKey)];
  return [...retired, [keyPath, key], [certPath, cert]];
};

const currentHosts = async (path: string, nodeId: string): Promise<readonly string[]> => {
  const text = await readIfPresent(path);
  if (text === undefined) return LOOPBACK_HOSTS;
  const hosts = await hostsOf(certificatesOf(text)[0]?.toString() ?? '').catch(() => {
    const command = `norikv cert node ${nodeId} HOST...`;
    throw new PkiError('INVALID_ARGUMENT', `${path} is damaged, so its hosts are unknown. Name them: \`${command}\`.`);
  });
  return hosts.filter((_, at) => at !== hosts.indexOf(nodeId));
};

/** The certificates of a PEM text, without damaged ones. */
export const certificatesOf = (text: string): X509Certificate[] =>
  (text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? []).flatMap((pem) => {
    try {
      return [new X509Certificate(pem)];
    } catch {
      return [];
    }
  });

const parseKey = (path: string, text: string, advice: string): KeyObject => {
  try {
    return createPrivateKey(text);
  } catch {
    throw new PkiError('INVALID_ARGUMENT', `${path} is not an unencrypted private key in PEM format. ${advice}`);
  }
};

/** Finds the certificate of the CA's key in a bundle. */
export const signerOf = (dir: string, bundle: string, key: string): KeyPair => {
  const path = join(dir, 'ca.key');
  const parsed = parseKey(path, key, 'Decrypt it, or restore it from a backup.');
  const cert = certificatesOf(bundle).find((each) => each.ca && each.checkPrivateKey(parsed));
  if (cert !== undefined) return { cert: cert.toString(), key };
  throw new PkiError(
    'INVALID_ARGUMENT',
    `${join(dir, 'ca.crt')} has no CA certificate for ${path}. Restore both files from a backup.`,
  );
};
