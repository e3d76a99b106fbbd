// Bugs that the encryption tests must find. Paths start in packages/.
type Patch = readonly [file: string, from: string, to: string];

const WAL = 'nori-wal/test/encryption.integration.test.ts';
const LSM = 'nori-lsm/test/encryption.integration.test.ts';

/** Removes the layer's own refusal, so that only the recorder can notice a reused key stream. */
const UNGUARDED: readonly Patch[] = [
  ['nori-io/src/encryption/key-stream.ts', 'position < this.#usedEnd', 'false'],
  ['nori-io/src/encryption/encrypted-file-system.ts', 'this.#layer.writable.get(this.#salt)', 'this.#stream'],
];

const reuse = (file: string, test: string, patch: Patch) => ({
  file,
  test,
  patches: [patch, ...UNGUARDED],
  symptom: 'reuses its key stream',
});
const bug = (file: string, test: string, symptom: string, patch: Patch) => ({ file, test, patches: [patch], symptom });

export const MUTANTS = {
  'keeps the salt on recycling': reuse(WAL, 'recycling', [
    'nori-wal/src/segment-store.ts',
    'await file.encryption.reset()',
    '',
  ]),
  'encrypts the zeros': reuse(WAL, 'preallocation', [
    'nori-wal/src/active-segment.ts',
    'if (this.#file.encryption) await',
    'if (false) await',
  ]),
  'appends to a reopened log': reuse(WAL, 'copies', ['nori-wal/src/wal.ts', 'appendable && !encryption', 'appendable']),
  'appends to a reopened manifest': reuse(LSM, 'copies', [
    'nori-lsm/src/manifest/manifest.ts',
    ' && !fs.encryption',
    '',
  ]),
  'reuses a failed offset': reuse(WAL, 'partial write', [
    'nori-wal/src/segment-store.ts',
    'file.encryptedEnd > segment.endOffset',
    'false',
  ]),
  'renames before the sync': bug(WAL, 'rotation', 'WalError', [
    'nori-io/src/encryption/key-usage.ts',
    'await copy.datasync();',
    '',
  ]),
  'skips idle segments': bug(WAL, 'rotation', 'AssertionError', [
    'nori-wal/src/encryption.ts',
    'of segments)',
    'of segments.slice(-1))',
  ]),
  'gives a thread no keys': bug(LSM, 'worker threads', 'without the encryptionKeys', [
    'nori-lsm/src/worker-executor.ts',
    '...keys }',
    'encryptionKeys: undefined }',
  ]),
  'repairs without the key': bug(LSM, 'missing key', 'AssertionError', [
    'nori-lsm/src/repair.ts',
    'await requireDatabaseKeys(fs, dir);',
    '',
  ]),
  'restores format 1 early': bug(LSM, 'keeps format 2', 'nori-lsm 1', [
    'nori-lsm/src/manifest/directory-keys.ts',
    '[...tables, ',
    '[',
  ]),
};
