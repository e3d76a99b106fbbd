// pip sees only clients/python, so that folder has its own copies of the compiled protocol and of the license.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readText, root } from '../support/workspace.js';

const FILE = 'clients/python/src/norikv/messages.binpb';
const protocol = join(root, 'packages/norikv-protocol');
const PROTOS = ['norikv/v1/kv', 'norikv/v1/meta', 'grpc/health/v1/health'];
const BUILD = [
  'build',
  'proto',
  ...PROTOS.flatMap((name) => ['--path', `proto/${name}.proto`]),
  '--exclude-source-info',
];
const INTO = ['--as-file-descriptor-set', '-o'];

test('messages.binpb of the Python client matches the .proto files', () => {
  const buf = join(protocol, 'node_modules/.bin/buf');
  const built = execFileSync(buf, [...BUILD, ...INTO, '-#format=binpb'], { cwd: protocol });
  const remedy = `In packages/norikv-protocol run: npx buf ${[...BUILD, ...INTO].join(' ')} ../../${FILE}`;
  expect(built.equals(readFileSync(join(root, FILE))), remedy).toBe(true);
});

test('the license of the Python client matches that of the repository', () => {
  expect(readText('clients/python/LICENSE')).toBe(readText('LICENSE'));
});
