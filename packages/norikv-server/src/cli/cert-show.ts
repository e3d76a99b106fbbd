// norikv cert show: lists certificates, and runs a node's startup checks on each node directory.
import type { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { systemClock } from 'nori-io';
import { noopMeter } from 'nori-observe';
import { lifetimeMs, nameOf, notAfterMs } from '../adapters/credentials/certificate-chain.js';
import { readCredentialFile } from '../adapters/credentials/credential-file.js';
import { CredentialsDirectory } from '../adapters/credentials/credentials-directory.js';
import { NODE_FILES } from '../adapters/credentials/file-names.js';
import { parseCertificates } from '../adapters/credentials/pem.js';
import { nodeIdsOf, readRequired } from '../adapters/pki/ca-directory.js';
import { DAY_MS } from '../adapters/pki/certificates.js';
import { expiryNoticeMs } from '../core/health/checks/state-checks.js';
import { CredentialsError } from '../ports/credentials.js';
import { silentLogger } from '../ports/logger.js';
import { CommandFailure } from './failure.js';
import { formatTable, type OutputFormat, writeJson, writeOut } from './output.js';

interface Listed {
  readonly file: string;
  readonly certificate: X509Certificate;
}

interface Report {
  readonly listed: Listed[];
  /** Why a node would not start, or a client could not connect. */
  readonly problems: string[];
  readonly warnings: string[];
}

/** @param dir the directory of a CA, a node or a client */
export const showCertificates = async (
  dir: string,
  nodeId: string | undefined,
  output: OutputFormat,
): Promise<void> => {
  const report: Report = { listed: [], problems: [], warnings: [] };
  const isNode = existsSync(join(dir, NODE_FILES.cert)) || existsSync(join(dir, NODE_FILES.key));
  if (!isNode) await readRequired(dir, NODE_FILES.ca);
  await listCas(report, join(dir, NODE_FILES.ca));
  if (isNode) await checkNode(report, dir, nodeId);
  else
    for (const id of nodeId === undefined ? await nodeIdsOf(dir) : [nodeId]) await checkNode(report, join(dir, id), id);
  for (const { file, certificate } of report.listed) {
    const leftMs = notAfterMs(certificate) - Date.now();
    if (leftMs < 0 || leftMs > expiryNoticeMs(lifetimeMs(certificate))) continue;
    report.warnings.push(`${file} expires in ${Math.floor(leftMs / DAY_MS)} days`);
  }
  const problems = [...new Set(report.problems)];
  const warnings = report.warnings;
  if (output === 'json') await writeJson({ certificates: report.listed.map(objectOf), problems, warnings });
  else {
    await writeOut(formatTable([['FILE', 'SUBJECT', 'ISSUER', 'EXPIRES', 'NAMES'], ...report.listed.map(rowOf)]));
    for (const warning of warnings) await writeOut(`WARNING: ${warning}\n`);
  }
  if (problems.length > 0) throw new CommandFailure('INVALID_CREDENTIALS', problems.join('. '));
};

/** Returns no certificates if the file is missing or, with a problem in the report, unusable. */
const read = async (report: Report, path: string): Promise<X509Certificate[]> => {
  try {
    const file = await readCredentialFile(path);
    return file === undefined ? [] : parseCertificates(file);
  } catch (error) {
    report.problems.push(messageOf(error));
    return [];
  }
};

const messageOf = (error: unknown): string => {
  if (error instanceof CredentialsError) return error.message;
  throw error;
};

const listCas = async (report: Report, file: string): Promise<void> => {
  const certificates = await read(report, file);
  report.listed.push(...certificates.map((certificate) => ({ file, certificate })));
  if (certificates.length > 0 && certificates.every((certificate) => notAfterMs(certificate) < Date.now())) {
    report.problems.push(`${file} has expired; replace the CA with \`norikv cert rotate ca add\``);
  }
};

const checkNode = async (report: Report, dir: string, given: string | undefined): Promise<void> => {
  const file = join(dir, NODE_FILES.cert);
  const certificates = await read(report, file);
  report.listed.push(...certificates.map((certificate) => ({ file, certificate })));
  const nodeId = given ?? /(?:^|, )DNS:([\w.-]+)(?=,|$)/.exec(certificates[0]?.subjectAltName ?? '')?.[1] ?? 'NODE-ID';
  const logger = { ...silentLogger, warn: (_: object, message: string) => void report.warnings.push(message) };
  const problemOf = ({ hasPeers }: { readonly hasPeers: boolean }): Promise<string | undefined> =>
    CredentialsDirectory.open({
      dir,
      nodeId,
      hasPeers,
      needsRootToken: true,
      clock: systemClock,
      meter: noopMeter,
      logger,
    }).then((directory) => void directory.close(), messageOf);
  const problem = await problemOf({ hasPeers: true });
  if (problem === undefined) return;
  const suitsSingleNode = (await problemOf({ hasPeers: false })) === undefined;
  report.problems.push(suitsSingleNode ? `${problem}. Only a single node can use ${dir} as it is` : problem);
};

/** Node.js escapes control characters and commas in these names. */
const namesOf = ({ subjectAltName }: X509Certificate): string[] =>
  (subjectAltName?.split(', ') ?? []).map((name) =>
    name.replace(/^(DNS|IP Address):/, '').replace(/^0:0:0:0:0:0:0:1$/, '::1'),
  );

const objectOf = ({ file, certificate }: Listed) => ({
  file,
  subject: certificate.subject,
  issuer: certificate.issuer,
  expires: new Date(notAfterMs(certificate)).toISOString(),
  names: namesOf(certificate),
  sha256: certificate.fingerprint256,
});

const rowOf = (listed: Listed): string[] => {
  const { file, subject, issuer, expires, names } = objectOf(listed);
  return [file, nameOf(subject), nameOf(issuer), expires.slice(0, 10), names.join(' ')];
};
