// npm's conditions for trusted publishing, which only a real publication would otherwise check.
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { readText } from '../support/workspace.js';

test('the publish workflow authenticates with OIDC as docs/release.md registers it, and has no token', () => {
  const text = readText('.github/workflows/publish.yml');
  const { permissions, environment, 'runs-on': runner } = parse(text).jobs.publish;
  expect(permissions).toEqual({ contents: 'read', 'id-token': 'write' });
  expect(runner).toMatch(/^ubuntu-/);
  expect(text).not.toMatch(/secrets\.|NODE_AUTH_TOKEN/);
  expect(readText('docs/release.md')).toContain(`--file publish.yml --environment ${environment} --allow-publish`);
});
