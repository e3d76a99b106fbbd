import type { Clock, TimerHandle } from 'nori-io';
import type { Counter, Meter } from 'nori-observe';
import type { NodeConfig } from '../../config/node-config.js';
import { securityModesOf } from '../../config/security-modes.js';
import { sleep } from '../../core/time/waiting.js';
import { hostOf } from '../../domain/cluster/hosts.js';
import type { CredentialSet, Credentials, CredentialsError } from '../../ports/credentials.js';
import type { Logger } from '../../ports/logger.js';
import { type CertificateUser, checkCertificate, type NodeCertificate } from './certificate-check.js';
import { readCredentialFile } from './credential-file.js';
import { NodeFiles, type ReadFile } from './node-files.js';
import { parseGossipKeys, parseRootTokenHashes } from './secret-lists.js';

const POLL_INTERVAL_MS = 2_000;
/** A change is applied only if the files are still the same after this long. */
const SETTLE_MS = 200;

/** What a node needs of its directory. */
interface CredentialNeeds extends CertificateUser {
  readonly dir: string;
  /** Whether `root-token.sha256` must exist. */
  readonly needsRootToken: boolean;
}

/** For a node with TLS. */
export const credentialNeedsOf = (config: NodeConfig): CredentialNeeds => ({
  dir: config.certsDir!,
  nodeId: hostOf(config.nodeId),
  hasPeers: config.join.length > 0 || (config.workers ?? 1) > 1,
  needsRootToken: securityModesOf(config).auth !== 'off',
});

type CheckOptions = CredentialNeeds & Pick<CredentialsDirectoryOptions, 'clock' | 'readFile'>;

export interface CredentialsDirectoryOptions extends CredentialNeeds {
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  /** Default: reads from the real file system. */
  readonly readFile?: ReadFile;
}

/** The three parts of a directory, which are loaded independently. */
interface Parts {
  readonly certificate: NodeCertificate;
  readonly gossipKeys: readonly Uint8Array[];
  readonly rootTokenHashes: readonly string[];
}

type Listener = (current: CredentialSet, previous: CredentialSet) => void;

/**
 * A node's `certs-dir`, reloaded while the node runs. It is polled, because file system events miss changes on network
 * file systems, and SIGHUP stops a node.
 *
 * 1. Every two seconds, all files are read by path and compared with the last reading. This follows renames and the
 *    symbolic links that Kubernetes swaps, and it needs neither timestamps nor file system events.
 * 2. A change must show in two readings in a row. A file that is being written can be valid and yet incomplete, and a
 *    swap in the middle of a reading mixes two versions.
 * 3. The certificate with its key and CAs, the gossip keys, and the root token hashes are validated as three parts. A
 *    part that fails keeps its old value and does not hold up the others: a bad certificate cannot block a revocation.
 * 4. `current` is replaced in one step, and then the listeners are called.
 *
 * `current` has always passed validation. A failed part is retried at every poll, since a certificate can become valid
 * without changing, but each cause is logged once.
 */
export class CredentialsDirectory implements Credentials {
  #options: CredentialsDirectoryOptions;
  readonly #listeners = new Set<Listener>();
  readonly #reloads: Readonly<Record<'ok' | 'failed', Counter>>;
  #files: NodeFiles;
  #parts: Parts;
  #current: CredentialSet;
  #failures: readonly string[] = [];
  /** Reloads run one after another. */
  #reloading: Promise<unknown> = Promise.resolve();
  #timer: TimerHandle | undefined;
  #isClosed = false;

  private constructor(options: CredentialsDirectoryOptions, files: NodeFiles, parts: Parts) {
    this.#options = options;
    this.#files = files;
    this.#parts = parts;
    this.#current = setOf(parts);
    const help = 'Reloads of certs-dir: ok (a change was applied) or failed (repeated at every poll).';
    const reloads = (result: string) => options.meter.counter('norikv_credentials_reloads_total', { result }, { help });
    this.#reloads = { ok: reloads('ok'), failed: reloads('failed') };
    this.#exportExpiry();
    this.#schedulePoll();
  }

  /** Loads the directory and starts polling it. @throws CredentialsError */
  static async open(options: CredentialsDirectoryOptions): Promise<CredentialsDirectory> {
    const files = await read(options);
    return new CredentialsDirectory(options, files, await checkNodeFiles(files, options));
  }

  get current(): CredentialSet {
    return this.#current;
  }

  /** The certificate in `current`. */
  get certificate(): NodeCertificate {
    return this.#parts.certificate;
  }

  get expiresMs(): number {
    return Math.min(this.certificate.expiresMs, this.certificate.caExpiresMs ?? Infinity);
  }

  /** Why parts of the directory are not in use. Empty if all are. */
  get failures(): readonly string[] {
    return this.#failures;
  }

  /** The paths of the secret files that every user can read. */
  get exposedSecrets(): readonly string[] {
    return this.#files.exposedSecrets;
  }

  onChange(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  requirePeers(): Promise<void> {
    return this.#serialize(async () => {
      if (this.#options.hasPeers) return;
      const options = { ...this.#options, hasPeers: true };
      const parts = await loadParts(this.#files, options);
      this.#options = options;
      this.#apply(parts);
    });
  }

  /** Polls now. Resolves once any change has been applied or rejected. */
  reload(): Promise<void> {
    return this.#serialize(async () => {
      const files = await read(this.#options);
      if (!files.equals(this.#files)) {
        await sleep(this.#options.clock, SETTLE_MS);
        if (!files.equals(await read(this.#options))) return;
      } else if (this.#failures.length === 0) return;
      await this.#load(files);
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #serialize(step: () => Promise<void>): Promise<void> {
    const result = this.#reloading.then(step);
    this.#reloading = result.catch(() => {});
    return result;
  }

  #schedulePoll(): void {
    if (this.#isClosed) return;
    const poll = () =>
      void this.reload()
        .catch((err: unknown) => this.#options.logger.error({ err }, 'Failed to reload certs-dir'))
        .finally(() => this.#schedulePoll());
    this.#timer = this.#options.clock.setTimer(POLL_INTERVAL_MS, poll, { unref: true });
  }

  async #load(files: NodeFiles): Promise<void> {
    const failures: string[] = [];
    const parts = await loadParts(files, this.#options, (part, error) => {
      failures.push(error.message);
      return this.#parts[part];
    });
    if (this.#isClosed) return;
    const { logger } = this.#options;
    for (const failure of failures.filter((each) => !this.#failures.includes(each))) {
      logger.warn({}, `Kept the previous credentials: ${failure}`);
    }
    if (failures.length > 0) this.#reloads.failed.inc();
    else if (this.#failures.length > 0) logger.info({}, 'All files in certs-dir are valid again');
    this.#files = files;
    this.#failures = failures;
    this.#apply(parts);
  }

  #apply(loaded: Parts): void {
    const old = this.#parts;
    const changed = PARTS.filter((part) => contentOf(loaded, part) !== contentOf(old, part));
    if (changed.length === 0) return;
    const previous = this.#current;
    this.#parts = { ...old, ...Object.fromEntries(changed.map((part) => [part, loaded[part]])) };
    this.#current = setOf(this.#parts);
    this.#reloads.ok.inc();
    this.#exportExpiry();
    const { logger } = this.#options;
    const certificateExpires = new Date(this.certificate.expiresMs).toISOString();
    logger.info({ changed, certificateExpires }, 'Reloaded credentials');
    for (const listener of this.#listeners) {
      try {
        listener(this.#current, previous);
      } catch (err) {
        logger.error({ err }, 'Failed to apply the reloaded credentials');
      }
    }
  }

  #exportExpiry(): void {
    const set = (name: string, help: string, nodeMs: number, caMs = nodeMs): void => {
      for (const [certificate, ms] of Object.entries({ node: nodeMs, ca: caMs })) {
        this.#options.meter.gauge(name, { certificate }, { help }).set(ms / 1000);
      }
    };
    const { expiresMs, caExpiresMs, lifetimeMs, caLifetimeMs } = this.certificate;
    set(
      'norikv_certificate_expiry_timestamp_seconds',
      "When the node's certificate, or the first CA above it, expires; seconds since the Unix epoch.",
      expiresMs,
      caExpiresMs,
    );
    set(
      'norikv_certificate_lifetime_seconds',
      "The whole validity period of the node's certificate, or of the first CA above it to expire.",
      lifetimeMs,
      caLifetimeMs,
    );
  }
}

const PARTS = ['certificate', 'gossipKeys', 'rootTokenHashes'] as const;

const read = ({ dir, readFile = readCredentialFile }: CredentialsDirectoryOptions): Promise<NodeFiles> =>
  NodeFiles.read(dir, readFile);

const setOf = ({ certificate, ...lists }: Parts): CredentialSet => ({ tls: certificate.tls, ...lists });

const contentOf = (parts: Parts, part: keyof Parts): string =>
  JSON.stringify(part === 'certificate' ? parts.certificate.tls : parts[part]);

/** The validation of a start. @throws CredentialsError */
export const checkNodeFiles = async (files: NodeFiles, options: CheckOptions): Promise<Parts> => {
  await files.assertIsNodeDirectory(options.nodeId, options.readFile ?? readCredentialFile);
  return loadParts(files, options);
};

/** @param recover returns the value of a part that failed. Default: the failure is thrown. */
const loadParts = async (
  files: NodeFiles,
  options: CheckOptions,
  recover?: <P extends keyof Parts>(part: P, error: CredentialsError) => Parts[P],
): Promise<Parts> => {
  const { hasPeers, needsRootToken, clock } = options;
  const load = async <P extends keyof Parts>(part: P, parse: () => Parts[P] | Promise<Parts[P]>): Promise<Parts[P]> => {
    try {
      return await parse();
    } catch (error) {
      if (recover === undefined) throw error;
      return recover(part, error as CredentialsError);
    }
  };
  return {
    certificate: await load('certificate', () => {
      const cert = files.required('cert');
      const key = files.required('key');
      const ca = hasPeers ? files.required('ca') : files.optional('ca');
      return checkCertificate({ cert, key, ca }, options, clock.now());
    }),
    gossipKeys: await load('gossipKeys', () => (hasPeers ? parseGossipKeys(files.required('gossipKeys')) : [])),
    rootTokenHashes: await load('rootTokenHashes', () => {
      const file = needsRootToken ? files.required('rootTokenHashes') : files.optional('rootTokenHashes');
      return file === undefined ? [] : parseRootTokenHashes(file);
    }),
  };
};
