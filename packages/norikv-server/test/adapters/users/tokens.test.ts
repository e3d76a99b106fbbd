import { expect, test } from 'vitest';
import published from '../../../../norikv-protocol/vectors.json' with { type: 'json' };
import { generateToken } from '../../../src/adapters/users/tokens.js';

test.each(published.tokens)('generates and hashes the published token $id', ({ id, secret, token, sha256 }) => {
  const random = [id, secret].map((hex) => Buffer.from(hex, 'hex'));
  const generated = generateToken((length) => random.find((bytes) => bytes.length === length)!);
  expect(generated).toEqual({ text: token, id, hash: sha256 });
});
