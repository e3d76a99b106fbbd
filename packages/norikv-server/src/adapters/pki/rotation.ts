// Replaces a secret that all nodes share. Nodes reload their directories at different times, so a rotation has three
// steps, and each works with the one before it:
//
//   add        nodes also accept the new secret, which waits in .next/
//   promote    the new secret is used, and the old one is still accepted
//   remove     only the new secret is accepted
//
// Each step rewrites the CA's directory and the node directories in it. An interrupted step can be run again.
import { X509Certificate } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type CredentialFile, readCredentialFile } from '../credentials/credential-file.js';
import { CA_FILES, NODE_FILES } from '../credentials/file-names.js';
import { parseCertificates } from '../credentials/pem.js';
import { generateToken } from '../users/tokens.js';
import {
  changeCaDirectory,
  newGossipKey,
  nodeFiles,
  nodeIdsOf,
  readRequired,
  retiredCopy,
  SHARED_FILES,
  signerOf,
} from './ca-directory.js';
import { createCa } from './certificates.js';
import { PkiError } from './pki-error.js';
import { type Files, writeFiles } from './secret-files.js';

export type Secret = 'ca' | 'gossip-key' | 'root-token';
export type Step = 'add' | 'promote' | 'remove';

/** A new secret. */
interface Next {
  /** Its entry in the shared file. */
  readonly entry: string;
  /** The content of the operator's file. */
  readonly own: string;
}

interface Kind {
  /** The shared file, which lists what nodes accept. */
  readonly shared: keyof typeof SHARED_FILES;
  /** The file that only the operator has. */
  readonly own: string | undefined;
  readonly create: () => Promise<Next>;
}

const KINDS: Readonly<Record<Secret, Kind>> = {
  ca: {
    shared: NODE_FILES.ca,
    own: CA_FILES.key,
    create: () => createCa().then(({ cert, key }) => ({ entry: cert.trim(), own: key })),
  },
  'gossip-key': {
    shared: NODE_FILES.gossipKeys,
    own: undefined,
    create: async () => ({ entry: newGossipKey(), own: '' }),
  },
  'root-token': {
    shared: NODE_FILES.rootTokenHashes,
    own: CA_FILES.rootToken,
    create: async () => {
      const { text, hash } = generateToken();
      return { entry: hash, own: `${text}\n` };
    },
  },
};

/** Runs one step. Returns the IDs of the nodes whose directories it has updated. @throws PkiError */
export const rotate = (dir: string, secret: Secret, step: Step): Promise<string[]> =>
  changeCaDirectory(dir, async () => {
    const rotation = new Rotation(dir, secret, await nodeIdsOf(dir));
    await rotation[step]();
    return rotation.nodeIds;
  });

class Rotation {
  readonly #kind: Kind;
  readonly #nextDir: string;

  constructor(
    readonly dir: string,
    readonly secret: Secret,
    readonly nodeIds: string[],
  ) {
    this.#kind = KINDS[secret];
    this.#nextDir = join(dir, '.next');
  }

  async add(): Promise<void> {
    const { shared, own, create } = this.#kind;
    const next = (await this.#next()) ?? (await create());
    const others = (await this.#entries()).filter((entry) => entry !== next.entry);
    await writeFiles([
      ...(own === undefined ? [] : [[join(this.#nextDir, own), next.own] as const]),
      [join(this.#nextDir, shared), `${next.entry}\n`],
      ...this.#sharedFiles([...others, next.entry]),
    ]);
  }

  async promote(): Promise<void> {
    const { dir, secret } = this;
    const { shared, own } = this.#kind;
    const [next, entries] = [await this.#next(), await this.#entries()];
    if (next === undefined || !entries.includes(next.entry)) {
      throw new PkiError(
        'FAILED_PRECONDITION',
        `There is nothing to promote. Start a rotation with ${this.#command('add')}, or finish one with ` +
          `${this.#command('remove')}.`,
      );
    }
    const files = [...this.#sharedFiles([next.entry, ...entries.filter((entry) => entry !== next.entry)])];
    if (own !== undefined) {
      const old = await readCredentialFile(join(dir, own));
      if (old !== undefined) files.push(retiredCopy(dir, own, old));
      files.push([join(dir, own), next.own]);
    }
    if (secret === 'ca') {
      const ca = signerOf(await readRequired(this.#nextDir, shared), await readRequired(this.#nextDir, CA_FILES.key));
      // Certificates are public, so a stolen key must not be certified again.
      for (const id of this.nodeIds) files.push(...(await nodeFiles(dir, ca, id, { newKey: true })));
    }
    await writeFiles(files);
    for (const name of [shared, own ?? shared]) await rm(join(this.#nextDir, name), { force: true });
  }

  async remove(): Promise<void> {
    const { dir } = this;
    const { shared } = this.#kind;
    if ((await this.#next()) !== undefined) {
      const message = `The old secret is still in use. Run ${this.#command('promote')} first.`;
      throw new PkiError('FAILED_PRECONDITION', message);
    }
    const [file, entries] = [await readRequired(dir, shared), await this.#entries()];
    const kept = this.secret === 'ca' ? [await this.#signerOfAllNodes(file)] : entries.slice(0, 1);
    await writeFiles([...(entries.length > 1 ? [retiredCopy(dir, shared, file)] : []), ...this.#sharedFiles(kept)]);
  }

  async #signerOfAllNodes(bundle: CredentialFile): Promise<string> {
    const { dir } = this;
    const { cert } = signerOf(bundle, await readRequired(dir, CA_FILES.key));
    const { publicKey } = new X509Certificate(cert);
    for (const id of this.nodeIds) {
      if (parseCertificates(await readRequired(join(dir, id), NODE_FILES.cert))[0]!.verify(publicKey)) continue;
      throw new PkiError(
        'FAILED_PRECONDITION',
        `The certificate of ${id} is not from the current CA. Run \`norikv cert node ${id}\` and copy it first.`,
      );
    }
    return cert.trim();
  }

  async #entries(): Promise<string[]> {
    const { shared } = this.#kind;
    return SHARED_FILES[shared](await readRequired(this.dir, shared));
  }

  async #next(): Promise<Next | undefined> {
    const { shared, own } = this.#kind;
    const file = await readCredentialFile(join(this.#nextDir, shared));
    const entry = file && SHARED_FILES[shared](file)[0];
    if (entry === undefined) return undefined;
    return { entry, own: own === undefined ? '' : (await readRequired(this.#nextDir, own)).text };
  }

  #sharedFiles(entries: readonly string[]): Files {
    return ['', ...this.nodeIds].map((id) => [join(this.dir, id, this.#kind.shared), `${entries.join('\n')}\n`]);
  }

  #command(step: Step): string {
    return `\`norikv cert rotate ${this.secret} ${step}\``;
  }
}
