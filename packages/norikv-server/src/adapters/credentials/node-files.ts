// Reads all files of a node's directory, and explains those that are missing.
import { join } from 'node:path';
import { CredentialsError } from '../../ports/credentials.js';
import type { CredentialFile } from './credential-file.js';
import { CA_FILES, NODE_FILES } from './file-names.js';

type FileName = keyof typeof NODE_FILES;

/** Reads a file, or resolves with undefined if there is none. @throws CredentialsError */
export type ReadFile = (path: string) => Promise<CredentialFile | undefined>;

const COPY = "copy it from another node's directory";
const MISSING_FIXES: Readonly<Record<FileName, string>> = {
  ca: `a node with peers needs it to verify them; ${COPY}`,
  cert: "give the node's certificate this name",
  key: "give the certificate's private key this name",
  gossipKeys: `a node with peers needs it; ${COPY}, or create one for all nodes with \`openssl rand -base64 32\``,
  rootTokenHashes:
    `authentication needs it; ${COPY}, or write the output of \`printf %s "$TOKEN" | sha256sum\`. ` +
    'An empty file disables the root token',
};

/** One reading of a node's directory. An unreadable file fails only those who ask for it. */
export class NodeFiles {
  readonly #dir: string;
  readonly #files: ReadonlyMap<FileName, CredentialFile | CredentialsError | undefined>;

  private constructor(dir: string, files: ReadonlyMap<FileName, CredentialFile | CredentialsError | undefined>) {
    this.#dir = dir;
    this.#files = files;
  }

  static async read(dir: string, readFile: ReadFile): Promise<NodeFiles> {
    const files = new Map<FileName, CredentialFile | CredentialsError | undefined>();
    // One at a time, which leaves the thread pool to the log.
    for (const name of Object.keys(NODE_FILES) as FileName[]) {
      files.set(name, await readFile(join(dir, NODE_FILES[name])).catch((error: CredentialsError) => error));
    }
    return new NodeFiles(dir, files);
  }

  /** @throws CredentialsError if the file exists and is unreadable */
  optional(name: FileName): CredentialFile | undefined {
    const file = this.#files.get(name);
    if (file instanceof Error) throw file;
    return file;
  }

  /** @throws CredentialsError if the file is missing or unreadable */
  required(name: FileName): CredentialFile {
    const file = this.optional(name);
    if (file !== undefined) return file;
    throw new CredentialsError(`${join(this.#dir, NODE_FILES[name])} is missing: ${MISSING_FIXES[name]}`);
  }

  /** Whether both readings found the same texts and errors. */
  equals(other: NodeFiles): boolean {
    const content = (file: CredentialFile | Error | undefined) => (file instanceof Error ? file.message : file?.text);
    return [...this.#files].every(([name, file]) => content(file) === content(other.#files.get(name)));
  }

  /** The paths of the secret files that every user can read. */
  get exposedSecrets(): string[] {
    return [this.#files.get('key'), this.#files.get('gossipKeys')].flatMap((file) =>
      file instanceof Error || !file?.isPublic ? [] : [file.path],
    );
  }

  /** @throws CredentialsError if the directory is not a node's at all, but the CA's, a client's or none */
  async assertIsNodeDirectory(nodeId: string, readFile: ReadFile): Promise<void> {
    if (this.optional('cert') !== undefined || this.optional('key') !== undefined) return;
    const dir = this.#dir;
    const holds = async (...path: string[]) => (await readFile(join(dir, ...path)).catch(() => true)) !== undefined;
    const create = `\`norikv cert node ${nodeId} HOST...\``;
    const otherwise = 'If NORIKV_CERTS_DIR is only meant for clients, unset it or pass --tls off';
    const own = `--certs-dir ${join(dir, nodeId)}`;
    let problem: string;
    if (await holds(nodeId, NODE_FILES.cert)) {
      problem = `holds the directories of nodes, and is not one itself; pass ${own}. ${otherwise}`;
    } else if (await holds(CA_FILES.key)) {
      problem = `is the CA's directory, not a node's; run ${create}, and pass ${own}. ${otherwise}`;
    } else if (this.#files.get('ca') !== undefined) {
      problem =
        `has ${NODE_FILES.ca} but no ${NODE_FILES.cert}, like a client's directory; ` +
        `pass the directory that ${create} creates as --certs-dir. ${otherwise}`;
    } else {
      problem =
        `does not exist or has no ${NODE_FILES.cert} and ${NODE_FILES.key}; ` +
        `correct --certs-dir, or create a node's directory with \`norikv cert init\` and ${create}`;
    }
    throw new CredentialsError(`certs-dir ${dir} ${problem}`);
  }
}
