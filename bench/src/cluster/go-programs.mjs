// Builds the Go programs of ../go, at the versions in its go.mod: the etcd server, and the load generator (etcd's own
// client, NoriKV's SDK and plain gRPC). Go's build cache makes every build after the first take seconds.
import { execFile } from 'node:child_process';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';

const run = promisify(execFile);

const build = async (name, source, module = '../go') => {
  const binary = fileURLToPath(new URL(`../../data/bin/${name}`, import.meta.url));
  const cwd = fileURLToPath(new URL(module, import.meta.url));
  try {
    // Without paths and commit IDs in the binary, all checkouts share the cached packages.
    await run('go', ['build', '-trimpath', '-buildvcs=false', '-o', binary, source], { cwd });
  } catch (error) {
    throw error.code === 'ENOENT' ? new Error('Go 1.27 or later is not installed') : error;
  }
  return binary;
};

const generators = new Map();
let etcd;
let hashicorp;
let driver;

/**
 * Resolves to the path of the load generator, or rejects with the reason why it cannot be built.
 * @param {string} [root] the checkout whose generator and SDK to build. Default: this one
 */
export const goClient = (root) =>
  generators.getOrInsertComputed(root, () =>
    build(`generator-${generators.size}`, './generator', root && pathToFileURL(`${root}/bench/src/go`).href),
  );

/** @type {() => Promise<string>} The SDK's conformance driver. Its own build is not optimized. */
export const goDriver = () => (driver ??= build('driver', '.', '../../../clients/go/conformance'));

/** The etcd server. The variable `BENCH_ETCD` names another binary. */
export const etcdServer = async () => process.env.BENCH_ETCD || (etcd ??= build('etcd', 'go.etcd.io/etcd/server/v3'));

export const etcdVersion = async () => /Version: (\S+)/.exec((await run(await etcdServer(), ['--version'])).stdout)[1];

/** @type {() => Promise<string>} It has its own module, so that its dependencies do not change those of etcd. */
export const hashicorpMember = () => (hashicorp ??= build('hashicorp', '.', '../raft/hashicorp'));

/** @type {() => Promise<Record<string, string>>} Of hashicorp/raft and its log stores. */
export const hashicorpVersions = async () => {
  const { stdout } = await run('go', ['version', '-m', await hashicorpMember()]);
  const modules = stdout.matchAll(/(hashicorp\/raft[\w-]*)\S*\tv(\S+)/g);
  return Object.fromEntries([...modules].map((match) => match.slice(1)));
};
