// Node directories in temporary folders, and a way to load them without waiting for polls.
import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type Clock, systemClock } from 'nori-io';
import { RecordingMeter } from 'nori-observe';
import { onTestFinished } from 'vitest';
import {
  CredentialsDirectory,
  type CredentialsDirectoryOptions,
} from '../../../src/adapters/credentials/credentials-directory.js';
import { type CertificateRequest, issueCertificate, type KeyPair } from '../../../src/adapters/pki/certificates.js';
import type { Logger } from '../../../src/ports/logger.js';

/** Contents by file name. Undefined stands for no file. */
export type Files = Readonly<Record<string, string | Uint8Array | undefined>>;

export const ROOT_TOKEN = 'root-token-of-the-tests';
export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

/** The certificate and key of node n1 on loopback. */
export const leafFiles = async (ca: KeyPair, request: Partial<CertificateRequest> = {}) => {
  const { cert, key } = await issueCertificate(ca, { nodeId: 'n1', hosts: ['localhost', '127.0.0.1'], ...request });
  return { 'tls.crt': cert, 'tls.key': key };
};

/** All files of node n1. */
export const nodeFiles = async (ca: KeyPair, request: Partial<CertificateRequest> = {}) => ({
  'ca.crt': ca.cert,
  ...(await leafFiles(ca, request)),
  'gossip.key': `${randomBytes(32).toString('base64')}\n`,
  'root-token.sha256': `${sha256(ROOT_TOKEN)}\n`,
});

export const writeFiles = (dir: string, files: Files): void => {
  for (const [name, content] of Object.entries(files)) {
    const path = join(dir, name);
    mkdirSync(dirname(path), { recursive: true });
    if (content === undefined) rmSync(path, { force: true });
    else writeFileSync(path, content, { mode: 0o600 });
  }
};

/** A directory that lasts until the end of the test. */
export const directoryWith = (files: Files): string => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-certs-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  writeFiles(dir, files);
  return dir;
};

/** A logger, and its lines from `info` up as `level: message`. */
export const recordedLog = (): { readonly logger: Logger; readonly lines: string[] } => {
  const lines: string[] = [];
  const at = (level: string) => (_: unknown, message: string) => void lines.push(`${level}: ${message}`);
  return { logger: { debug: () => {}, info: at('info'), warn: at('warn'), error: at('error') }, lines };
};

/** Opens the directory as node n1 with peers. It polls only when the test calls `reload` or `time.poll`. */
export const openDirectory = async (dir: string, options: Partial<CredentialsDirectoryOptions> = {}) => {
  const time = { aheadMs: 0, poll: undefined as (() => void) | undefined, onSettle: () => {} };
  const clock: Clock = {
    ...systemClock,
    now: () => Date.now() + time.aheadMs,
    setTimer: (delayMs, fn) => {
      if (delayMs >= 1000) {
        time.poll = fn;
        return { cancel: () => (time.poll = undefined) };
      }
      time.onSettle();
      return systemClock.setTimer(0, fn);
    },
  };
  const meter = new RecordingMeter();
  const { logger, lines } = recordedLog();
  const node = { nodeId: 'n1', hasPeers: true, needsRootToken: true };
  const credentials = await CredentialsDirectory.open({ dir, ...node, clock, meter, logger, ...options });
  return { credentials, meter, lines, time };
};

/** The message with which a directory is rejected, with `DIR` for its path. */
export const rejectionOf = async (files: Files, options: Partial<CredentialsDirectoryOptions> = {}) => {
  const dir = directoryWith(files);
  return openDirectory(dir, options).then(
    () => 'accepted',
    (error: Error & { code?: string }) => `${error.code}: ${error.message.replaceAll(dir, 'DIR')}`,
  );
};
