// The directory of a cluster's CA, from which each node's directory is derived:
//
//   ca.key, root.token                        stay with the operator
//   ca.crt, gossip.key, root-token.sha256     shared: copied to every node's directory
//   NAME/                                     a node's `certs-dir`: the shared files, tls.crt and tls.key
//   .next/, .retired/                         secrets that a rotation has added, and has replaced
//   .next/SECRET.state                        whether a rotation awaits `remove`
import { createHash, type KeyObject, randomBytes, X509Certificate } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { CredentialsError } from '../../ports/credentials.js';
import { notAfterMs } from '../credentials/certificate-chain.js';
import { type CredentialFile, readCredentialFile } from '../credentials/credential-file.js';
import { CA_FILES, NODE_FILES } from '../credentials/file-names.js';
import { parseCertificates, parsePrivateKey } from '../credentials/pem.js';
import { parseGossipKeys, parseRootTokenHashes } from '../credentials/secret-lists.js';
import { generateToken } from '../users/tokens.js';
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
import { type Files, withLock, writeFiles } from './secret-files.js';

/** The shared files, and how to read their entries in canonical form. */
export const SHARED_FILES = {
  [NODE_FILES.ca]: (file: CredentialFile) => parseCertificates(file).map((cert) => cert.toString().trim()),
  [NODE_FILES.gossipKeys]: (file: CredentialFile) =>
    parseGossipKeys(file).map((key) => Buffer.from(key).toString('base64')),
  [NODE_FILES.rootTokenHashes]: parseRootTokenHashes,
};
/** The names by which a node is reached from its own machine. */
export const LOOPBACK_HOSTS: readonly string[] = ['localhost', '127.0.0.1', '::1'];

export const newGossipKey = (): string => randomBytes(32).toString('base64');

export interface CaDirectory {
  readonly ca: KeyPair;
  readonly rootToken: string;
}

/** Creates a CA, a gossip key and a root token in `dir`. @throws PkiError `ALREADY_EXISTS` */
export const initCaDirectory = async (dir: string, validity: Validity = {}): Promise<CaDirectory> => {
  const ca = await createCa(validity);
  const rootToken = generateToken();
  const files: Files = [
    [join(dir, CA_FILES.key), ca.key],
    [join(dir, CA_FILES.rootToken), `${rootToken.text}\n`],
    [join(dir, NODE_FILES.gossipKeys), `${newGossipKey()}\n`],
    [join(dir, NODE_FILES.rootTokenHashes), `${rootToken.hash}\n`],
    [join(dir, NODE_FILES.ca), ca.cert],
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
  return { ca, rootToken: rootToken.text };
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
    const ca = signerOf(await readRequired(dir, NODE_FILES.ca), await readRequired(dir, CA_FILES.key));
    const files = [...(await nodeFiles(dir, ca, nodeId, options))];
    for (const [name, entriesOf] of Object.entries(SHARED_FILES)) {
      const file = await readRequired(dir, name);
      // A damaged file must not replace the node's copy.
      entriesOf(file);
      files.unshift([join(nodeDir, name), file.text]);
    }
    await writeFiles(files);
    return nodeDir;
  });

/** Locks a directory that holds a CA, and runs `change`. */
export const changeCaDirectory = async <T>(dir: string, change: () => Promise<T>): Promise<T> => {
  await readRequired(dir, NODE_FILES.ca);
  if (existsSync(join(dir, NODE_FILES.cert))) {
    throw new PkiError('FAILED_PRECONDITION', `${dir} is the directory of one node. Set ${CA_OPTION}.`);
  }
  return withLock(dir, change);
};

const CA_OPTION = '--certs-dir to the directory that `norikv cert init` created';

export const readRequired = async (dir: string, name: string): Promise<CredentialFile> => {
  const file = await readCredentialFile(join(dir, name));
  if (file !== undefined) return file;
  const advice = existsSync(join(dir, NODE_FILES.ca))
    ? `Set ${CA_OPTION}, or restore the file from a backup.`
    : `If the cluster has a CA, set ${CA_OPTION} (\`--certs-dir .\` from inside it). Otherwise run that command first.`;
  throw new PkiError('FAILED_PRECONDITION', `${join(dir, name)} does not exist. ${advice}`);
};

/** The IDs of the nodes that have a directory below `dir`. */
export const nodeIdsOf = async (dir: string): Promise<string[]> =>
  (await readdir(dir)).filter((name) => !name.startsWith('.') && existsSync(join(dir, name, NODE_FILES.cert))).sort();

/** When the certificate in a node's directory expires. Undefined if it is missing. */
export const expiryOf = async (nodeDir: string): Promise<number | undefined> => {
  const file = await readCredentialFile(join(nodeDir, NODE_FILES.cert));
  return file && notAfterMs(parseCertificates(file)[0]!);
};

export const describeNodeCertificate = async (nodeDir: string): Promise<{ hosts: string[]; expiresMs: number }> => {
  const [cert] = parseCertificates(await readRequired(nodeDir, NODE_FILES.cert));
  return { hosts: await hostsOf(cert!.toString()), expiresMs: notAfterMs(cert!) };
};

/** A copy of a secret that is about to be replaced. */
export const retiredCopy = (dir: string, name: string, { text }: CredentialFile): Files[number] => [
  join(dir, '.retired', `${createHash('sha256').update(text).digest('hex').slice(0, 12)}-${name}`),
  text,
];

/** The files with a new certificate for a node. */
export const nodeFiles = async (
  dir: string,
  ca: KeyPair,
  nodeId: string,
  { newKey, hosts, ...options }: NodeDirectoryOptions,
): Promise<Files> => {
  const certPath = join(dir, nodeId, NODE_FILES.cert);
  const keyPath = join(dir, nodeId, NODE_FILES.key);
  const oldKey = await readCredentialFile(keyPath);
  const isKept = oldKey !== undefined && newKey !== true;
  const caEndMs = notAfterMs(new X509Certificate(ca.cert));
  if (caEndMs <= (options.notBeforeMs ?? Date.now())) {
    throw new PkiError('FAILED_PRECONDITION', `The CA in ${dir} has expired. Replace it with \`norikv cert rotate\`.`);
  }
  const { cert, key } = await issueCertificate(ca, {
    ...options,
    nodeId,
    hosts: hosts ?? (await currentHosts(dir, nodeId)),
    notAfterMs: Math.min(options.notAfterMs ?? Date.now() + NODE_DAYS * DAY_MS, caEndMs),
    ...(isKept ? { key: pemOf(withAdvice(() => parsePrivateKey(oldKey), 'Or add --new-key to replace it.')) } : {}),
  });
  if (isKept) return [[certPath, cert]];
  const retired = oldKey === undefined ? [] : [retiredCopy(dir, `${nodeId}.key`, oldKey)];
  return [...retired, [keyPath, key], [certPath, cert]];
};

const currentHosts = async (dir: string, nodeId: string): Promise<readonly string[]> => {
  const file = await readCredentialFile(join(dir, nodeId, NODE_FILES.cert));
  if (file === undefined) return LOOPBACK_HOSTS;
  const [cert] = withAdvice(
    () => parseCertificates(file),
    `Or name its hosts: \`norikv cert node ${nodeId} HOST...\`.`,
  );
  const hosts = await hostsOf(cert!.toString());
  return hosts.filter((_, at) => at !== hosts.indexOf(nodeId));
};

const withAdvice = <T>(parse: () => T, advice: string): T => {
  try {
    return parse();
  } catch (error) {
    throw new CredentialsError(`${(error as Error).message}. ${advice}`);
  }
};

const pemOf = (key: KeyObject): string => key.export({ type: 'pkcs8', format: 'pem' }).toString();

/** Finds the certificate of the CA's key in a bundle. */
export const signerOf = (bundle: CredentialFile, keyFile: CredentialFile): KeyPair => {
  const key = parsePrivateKey(keyFile);
  const cert = parseCertificates(bundle).find((each) => each.ca && each.checkPrivateKey(key));
  if (cert !== undefined) return { cert: cert.toString(), key: pemOf(key) };
  throw new CredentialsError(`${bundle.path} has no CA certificate for ${keyFile.path}; restore both from a backup`);
};
