// Parses PEM files as tools and people write them: with any line endings or indentation, and with text between blocks.
// `PemConverter` of @peculiar/x509 silently skips a block that is cut off, damaged or indented, which would drop a CA.
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { CredentialsError } from '../../ports/credentials.js';
import type { CredentialFile } from './credential-file.js';

interface Block {
  readonly label: string;
  readonly body: string;
}

const MARKER = /-----(BEGIN|END) ([A-Z0-9 ]{1,40})-----|-----BEGIN/g;
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;
/** `-----BEGIN` in base64, as `kubectl get secret` prints it. */
const ENCODED_TWICE = /^\s*LS0tLS1CRUdJ/;
const RECOPY = 'copy the whole file again';

const blocksOf = ({ path, text }: CredentialFile): Block[] => {
  const blocks: Block[] = [];
  const incomplete = () =>
    new CredentialsError(
      `${path} is incomplete: PEM block ${blocks.length + 1} lacks its BEGIN or END line; ${RECOPY}`,
    );
  let open: { readonly label: string; readonly at: number } | undefined;
  for (const { 0: marker, 1: kind, 2: label, index } of text.matchAll(MARKER)) {
    if (kind === 'BEGIN' && open === undefined) open = { label: label!, at: index + marker.length };
    else if (kind === 'END' && open !== undefined && open.label === label) {
      blocks.push({ label, body: text.slice(open.at, index) });
      open = undefined;
    } else throw incomplete();
  }
  if (open !== undefined) throw incomplete();
  return blocks;
};

/** The block as OpenSSL expects it. @throws Error if its body is not base64 */
const canonical = ({ label, body }: Block): string => {
  // JSON and .env files leave line breaks as a backslash and a letter.
  const base64 = body.replace(/\\[rn]|[\s\p{Cf}]/gu, '');
  if (!BASE64.test(base64)) throw new Error('not base64');
  return `-----BEGIN ${label}-----\n${base64.match(/.{1,64}/g)!.join('\n')}\n-----END ${label}-----\n`;
};

/** Explains a file without the wanted kind of block. */
const lacking = ({ path, text }: CredentialFile, blocks: readonly Block[], wanted: string) => {
  const has = (label: RegExp): boolean => blocks.some((block) => label.test(block.label));
  const explain = (): string => {
    if (text.trim() === '') return `is empty; ${RECOPY}`;
    if (has(/CERTIFICATE REQUEST$/)) return `holds a signing request, not a ${wanted}; have your CA sign it`;
    if (has(/^PKCS7$/)) return 'is in PKCS#7 format; convert it with `openssl pkcs7 -print_certs`';
    if (has(/^OPENSSH /)) return 'holds an SSH key; use the key that the certificate was issued for';
    if (blocks.length > 0) return `holds a ${blocks[0]!.label} but no ${wanted}; check that the files are not swapped`;
    if (ENCODED_TWICE.test(text)) return 'is base64 of a PEM file; decode it with `base64 --decode`';
    return `holds no ${wanted}; it must be in PEM format, with a -----BEGIN line`;
  };
  return new CredentialsError(`${path} ${explain()}`);
};

/** The file's certificates in order: at least one. Other blocks are ignored. @throws CredentialsError */
export const parseCertificates = (file: CredentialFile): X509Certificate[] => {
  const blocks = blocksOf(file);
  const certificates = blocks.filter(({ label }) => label.endsWith('CERTIFICATE'));
  if (certificates.length === 0) throw lacking(file, blocks, 'certificate');
  return certificates.map((block, at) => {
    try {
      const certificate = new X509Certificate(canonical(block));
      // The key is decoded on first use.
      void certificate.publicKey;
      return certificate;
    } catch (cause) {
      throw new CredentialsError(`${file.path}: certificate ${at + 1} is damaged; ${RECOPY}`, { cause });
    }
  });
};

/** The file's private key, in PKCS#8, PKCS#1 or SEC 1 format. Other blocks are ignored. @throws CredentialsError */
export const parsePrivateKey = (file: CredentialFile): KeyObject => {
  const blocks = blocksOf(file);
  const [key, second] = blocks.filter(({ label }) => /^(?!OPENSSH).*PRIVATE KEY$/.test(label));
  if (key === undefined) throw lacking(file, blocks, 'private key');
  if (second !== undefined) {
    throw new CredentialsError(`${file.path} holds several private keys; keep only that of the certificate`);
  }
  if (key.label.startsWith('ENCRYPTED') || key.body.includes('Proc-Type:')) {
    throw new CredentialsError(
      `${file.path} is encrypted with a passphrase; remove it with \`openssl pkey -in ENCRYPTED -out PLAIN\``,
    );
  }
  try {
    return createPrivateKey(canonical(key));
  } catch (cause) {
    throw new CredentialsError(`${file.path}: the private key is damaged; ${RECOPY}`, { cause });
  }
};
