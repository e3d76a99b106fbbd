// Directories of `norikv prepare` that releases wrote keep their secrets and settings. NORI_UPDATE_GOLDEN=prepared-NAME
// writes a missing one; existing files are never changed. Their secrets protect nothing.
import { X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { generateToken } from '../../src/adapters/users/tokens.js';
import { norikv, withDirectory } from './norikv.js';

const FOLDER = fileURLToPath(new URL('./golden', import.meta.url));
/** Each run writes these again, with the current scripts and units, and the directory's own path. */
const RENEWED = /(\.sh|\.service|\.timer|released-units\.sha256|client\.env|history)$/;

const DEPLOY = fileURLToPath(new URL('../../../../deploy', import.meta.url));

const isDue = (pem) => Date.parse(new X509Certificate(pem).validTo) < Date.now() + 31 * 86_400_000;

const filesOf = (dir) =>
  readdirSync(dir, { recursive: true, encoding: 'utf8' })
    .filter((name) => statSync(join(dir, name)).isFile())
    .sort()
    .map((name) => ({ name, mode: statSync(join(dir, name)).mode, text: readFileSync(join(dir, name), 'utf8') }));

const prepare = async (cwd, ...args) => {
  const { code, text, stderr } = await norikv(['prepare', '-o', 'json', ...args], { cwd });
  expect(code, stderr).toBe(0);
  return JSON.parse(text);
};

const set = process.env.NORI_UPDATE_GOLDEN;
if (set?.startsWith('prepared-') === true && !existsSync(join(FOLDER, `${set}.br`))) {
  await withDirectory(async (dir) => {
    await prepare(dir, 'db1.internal', 'db2.internal', 'db3=127.0.0.3');
    writeFileSync(join(dir, 'backup.token'), generateToken().text, { mode: 0o600 });
    const { nodes } = await prepare(dir, '--backup-to', '/mnt/backups/norikv');
    const files = filesOf(dir).map((file) => ({ ...file, text: file.text.replaceAll(dir, '/prepared') }));
    mkdirSync(FOLDER, { recursive: true });
    writeFileSync(join(FOLDER, `${set}.br`), brotliCompressSync(JSON.stringify({ nodes, files })));
  });
}

const names = readdirSync(FOLDER).filter((name) => name.startsWith('prepared-'));

test.each(names)('%s: norikv prepare finds the same nodes, and keeps every secret and setting', (name) =>
  withDirectory(async (dir) => {
    const { nodes, files } = JSON.parse(brotliDecompressSync(readFileSync(join(FOLDER, name))).toString());
    for (const { name: path, mode, text } of files) {
      mkdirSync(dirname(join(dir, path)), { recursive: true, mode: 0o700 });
      writeFileSync(join(dir, path), text, { mode });
    }
    expect(await prepare(dir)).toMatchObject({ created: [], nodes: nodes.map(({ bootstrap: _, ...node }) => node) });
    // The certificates expire a year after they were written.
    const kept = files.filter(
      ({ name: path, text }) => !RENEWED.test(path) && !(path.endsWith('tls.crt') && isDue(text)),
    );
    expect(filesOf(dir)).toEqual(
      expect.arrayContaining(kept.map((file) => ({ ...file, text: file.text.replace(/^bootstrap: never\n/m, '') }))),
    );
    for (const { name: path, text } of files) {
      const now = readFileSync(join(dir, path), 'utf8');
      if (path.endsWith('history')) expect(now.startsWith(text)).toBe(true);
      if (/\.(service|timer)$/.test(path)) expect(now).toBe(readFileSync(join(DEPLOY, basename(path)), 'utf8'));
    }
  }),
);
