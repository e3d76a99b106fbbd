// Replaces a secret that all nodes share. Nodes reload their directories at different times, so simply swapping the
// file would split the cluster: n1 would present a certificate of the new CA to n2, which trusts only the old one. A
// rotation therefore has three steps, and each works with the one before it:
//
//   add        nodes also accept the new secret, which waits in .next/
//   promote    the new secret is used, and the old one is still accepted
//   remove     only the new secret is accepted
//
// Each step rewrites the CA's directory and the node directories in it. An interrupted step can be run again. The
// operator names the step, so that a repeated command cannot advance the rotation.
//
// Operators may add entries by hand, so a shared file does not show whether `promote` has run. `.next/SECRET.state`
// does: it holds the SHA-256 of the promoted entry until `remove`, and otherwise `idle`.
import { createHash, X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { trimmed } from '../../config/text.js';
import { type CredentialFile, readCredentialFile } from '../credentials/credential-file.js';
import { CA_FILES, NODE_FILES } from '../credentials/file-names.js';
import { parseCertificates, parsePrivateKey } from '../credentials/pem.js';
import { generateToken, hashToken } from '../users/tokens.js';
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
  /** Whether the operator's file holds the secret of this entry. */
  readonly matches?: (own: CredentialFile, entry: string) => boolean;
}

const IDLE = 'idle';
const digestOf = (entry: string): string => createHash('sha256').update(entry).digest('hex');
const refusal = (message: string): PkiError => new PkiError('FAILED_PRECONDITION', message);

const KINDS: Readonly<Record<Secret, Kind>> = {
  ca: {
    shared: NODE_FILES.ca,
    own: CA_FILES.key,
    create: () => createCa().then(({ cert, key }) => ({ entry: cert.trim(), own: key })),
    matches: (own, entry) => {
      try {
        return new X509Certificate(entry).checkPrivateKey(parsePrivateKey(own));
      } catch {
        // A rotation also replaces a damaged key.
        return false;
      }
    },
  },
  'gossip-key': {
    shared: NODE_FILES.gossipKeys,
    own: undefined,
    create: async () => ({ entry: newGossipKey(), own: '' }),
  },
  'root-token': {
    shared: NODE_FILES.rootTokenHashes,
    own: CA_FILES.rootToken,
    matches: ({ text }, entry) => hashToken(trimmed(text)) === entry,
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
    const added = await this.#next();
    const entries = await this.#entries();
    if (added !== undefined && entries.length > 1 && entries[0] === added.entry) {
      throw refusal(`${this.#command('promote')} was interrupted. Run it again.`);
    }
    if (added === undefined && (await this.#promoted()) !== undefined) {
      throw refusal(`The last rotation is not finished. Run ${this.#command('remove')} first.`);
    }
    const next = added ?? (await create());
    const others = entries.filter((entry) => entry !== next.entry);
    // Without `.next`, no older release has begun a rotation of any secret.
    const idle = existsSync(this.#nextDir) ? [this.secret] : (Object.keys(KINDS) as Secret[]);
    await writeFiles([
      ...idle.map((secret) => [this.#statePath(secret), IDLE] as const),
      ...(own === undefined ? [] : [[join(this.#nextDir, own), next.own] as const]),
      [join(this.#nextDir, shared), `${next.entry}\n`],
      ...this.#sharedFiles([...others, next.entry]),
    ]);
  }

  async promote(): Promise<void> {
    const { dir, secret } = this;
    const { shared, own } = this.#kind;
    const next = await this.#next();
    const entries = await this.#entries();
    if (next === undefined || !entries.includes(next.entry)) {
      throw refusal(
        `There is nothing to promote. Start a rotation with ${this.#command('add')}, or finish one with ` +
          `${this.#command('remove')}.`,
      );
    }
    for (const [id, copy] of entries[0] === next.entry ? [] : await this.#nodeEntries()) {
      if (copy.includes(next.entry)) continue;
      throw refusal(`${id} does not accept the new secret yet. Run ${this.#command('add')} again, and copy it first.`);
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
    await writeFiles([...files, [this.#statePath(), digestOf(next.entry)]]);
    for (const name of [shared, own ?? shared]) await rm(join(this.#nextDir, name), { force: true });
  }

  async remove(): Promise<void> {
    const { dir } = this;
    const { shared } = this.#kind;
    if ((await this.#next()) !== undefined) {
      throw refusal(`The old secret is still in use. Run ${this.#command('promote')} first.`);
    }
    const kept = await this.#promoted();
    if (kept === undefined) {
      throw refusal(
        `There is nothing to remove: no promoted secret is in use. Start a rotation with ${this.#command('add')}.`,
      );
    }
    if (this.secret === 'ca') await this.#assertSignsAllNodes(kept);
    if (this.secret === 'gossip-key') await this.#assertAllEncryptWith(kept);
    const file = await readRequired(dir, shared);
    const entries = await this.#entries();
    await writeFiles([
      ...(entries.length > 1 ? [retiredCopy(dir, shared, file)] : []),
      ...this.#sharedFiles([kept]),
      [this.#statePath(), IDLE],
    ]);
  }

  /** The entry that awaits `remove`. Undefined if there is none, or the operator's file now holds another secret. */
  async #promoted(): Promise<string | undefined> {
    const { own, matches } = this.#kind;
    const state = await readCredentialFile(this.#statePath());
    const entries = await this.#entries();
    const ownFile = own === undefined ? undefined : await readCredentialFile(join(this.dir, own));
    const usable = entries.filter((entry) => ownFile === undefined || matches!(ownFile, entry));
    if (state !== undefined) return usable.find((entry) => digestOf(entry) === trimmed(state.text));
    const [current] = usable;
    return current !== undefined && (await this.#wasPromotedWithoutState(current, entries)) ? current : undefined;
  }

  /** Older releases wrote no state, so their `promote` is recognized by what it left behind. */
  async #wasPromotedWithoutState(current: string, entries: readonly string[]): Promise<boolean> {
    const { own, matches } = this.#kind;
    const copies = [entries, ...(await this.#nodeEntries()).values()];
    const others = copies.flat().filter((entry) => entry !== current);
    const retiredDir = join(this.dir, '.retired');
    const names = own !== undefined && existsSync(retiredDir) ? await readdir(retiredDir) : [];
    const retired = await Promise.all(
      names.filter((name) => name.endsWith(`-${own}`)).map((name) => readRequired(retiredDir, name)),
    );
    if (retired.length > 0) return retired.some((file) => others.some((entry) => matches!(file, entry)));
    // A gossip key and a lost secret are not retired, and `.retired` may be deleted.
    return existsSync(this.#nextDir) && others.length > 0 && copies.every(([first]) => first === current);
  }

  async #assertAllEncryptWith(key: string): Promise<void> {
    for (const [id, [first = key]] of await this.#nodeEntries()) {
      if (first === key) continue;
      const path = join(this.dir, id, this.#kind.shared);
      throw refusal(`${id} encrypts with another key. Make the promoted key the first in ${path}, and copy it first.`);
    }
  }

  async #assertSignsAllNodes(cert: string): Promise<void> {
    const { dir } = this;
    const { publicKey } = new X509Certificate(cert);
    for (const id of this.nodeIds) {
      if (parseCertificates(await readRequired(join(dir, id), NODE_FILES.cert))[0]!.verify(publicKey)) continue;
      throw refusal(
        `The certificate of ${id} is not from the current CA. Run \`norikv cert node ${id}\` and copy it first.`,
      );
    }
  }

  async #entries(dir = this.dir): Promise<string[]> {
    const { shared } = this.#kind;
    return SHARED_FILES[shared](await readRequired(dir, shared));
  }

  /** By node ID. A missing or damaged copy has no entries, and the next step replaces it. */
  async #nodeEntries(): Promise<Map<string, string[]>> {
    const copies = new Map<string, string[]>();
    for (const id of this.nodeIds) copies.set(id, await this.#entries(join(this.dir, id)).catch(() => []));
    return copies;
  }

  #statePath(secret = this.secret): string {
    return join(this.#nextDir, `${secret}.state`);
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
