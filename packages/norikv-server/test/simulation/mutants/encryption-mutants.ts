// Each mutant removes a step of "Encryption" in docs/formats/data-directory.md, or a condition for releasing a key.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const nodes = testsOf('wiring/encryption.integration');
const monitor = testsOf('core/health/encryption-monitor');
const layer = testsOf('../../nori-io/test/encryption/encrypted-file-system');
const DATA_DIR = 'adapters/storage/data-dir';
const SURVEY = 'adapters/storage/key-survey';
const MONITOR = 'core/health/encryption-monitor';

const inLayer = (find: string, replace: string) => ({
  file: '../nori-io/src/encryption/encrypted-file-system.ts',
  find,
  replace,
});

export const ENCRYPTION_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'wrong-key-as-damage',
    nodes('a wrong or missing key'),
    'A node without its key opens its files, and takes them for damaged.',
    patch('adapters/storage/data-keys', 'if (missing.length === 0) return;', 'return;'),
  ),
  directed(
    'keyless-node-admitted',
    nodes('only with a key source'),
    'A new node without a key joins an encrypted cluster.',
    patch('core/meta/meta-client', "command.type === 'join' || ", ''),
  ),
  directed(
    'keyless-successor-admitted',
    nodes('only with a key source'),
    'An emptied node without a key takes the place of an encrypted member.',
    patch('core/meta/meta-client', " || command.type === 'replace-node') {", ') {'),
  ),
  directed(
    'key-listed-late',
    nodes('a rotation'),
    'Files are written under a key that the identity file does not list yet.',
    patch(DATA_DIR, '? found : await write(options, found)', '? found : found'),
  ),
  directed(
    'key-dropped-early',
    nodes('while old tables remain'),
    'An old key leaves the identity file before its last file.',
    patch(SURVEY, ' || id in bytes', ''),
  ),
  directed(
    'key-dropped-before-sync',
    nodes('a rotation'),
    'A power loss brings back a file of a key that has left the identity file.',
    patch(SURVEY, 'store, { sync: true })', 'store)'),
  ),
  directed('rekeyed-before-sync', nodes('a rotation'), 'The copy of a file replaces it before it is durable.', {
    file: '../nori-io/src/encryption/key-usage.ts',
    find: 'await copy.datasync();',
    replace: '',
  }),
  directed(
    'salt-outlives-a-close',
    layer('retires the salt'),
    'A file takes data after its creator has closed it synchronously.',
    inLayer('this.#layer.writable.delete(this.#salt);\n    this.#file.closeSync();', '{} this.#file.closeSync();'),
  ),
  directed(
    'salt-outlives-a-reset',
    layer('retires the salt'),
    'Another handle of a file goes on writing under the salt from before a reset.',
    inLayer('writable.delete(this.#salt);\n    const salt', 'const salt'),
  ),
  directed(
    'small-files-keep-key',
    nodes('a rotation'),
    'Files that the node never writes again keep their old key.',
    patch('adapters/storage/data-keys', 'of paths)', 'of [])'),
  ),
  directed(
    'idle-worker-key-released',
    nodes('a worker that does not run'),
    'A key is released although the directory of a stopped worker needs it.',
    patch(SURVEY, ', ...(await workerKeyIds(fs, dir))', ''),
  ),
  directed(
    'key-released-by-suspect',
    monitor('is suspect'),
    'The last report of a suspected node still releases a key.',
    patch(MONITOR, "state === 'alive' ?", 'true ?'),
  ),
];
