// What only a real run of the workflows would otherwise check, such as npm's conditions for trusted publishing.
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { filesBelow, readText } from '../support/workspace.js';

test('the publish workflow authenticates with OIDC as docs/release.md registers it, and has no token', () => {
  const { npm, python } = parse(readText('.github/workflows/publish.yml')).jobs;
  const { permissions, environment, 'runs-on': runner } = npm;
  expect(permissions).toEqual({ contents: 'read', 'id-token': 'write' });
  expect(runner).toMatch(/^ubuntu-/);
  expect(python.permissions).toEqual(permissions);
  expect(JSON.stringify([npm, python])).not.toMatch(/secrets\.|NODE_AUTH_TOKEN/);
  expect(readText('docs/release.md')).toContain(`--file publish.yml --environment ${environment} --allow-publish`);
});

test.each(filesBelow('.github/workflows'))('%s takes the required version of Node.js from .node-version', (path) => {
  expect(`>=${readText('.node-version').trim()}`).toBe(JSON.parse(readText('package.json')).engines.node);
  const steps = Object.values(parse(readText(path)).jobs).flatMap(({ steps }) => steps);
  for (const step of steps.filter(({ uses }) => uses?.startsWith('actions/setup-node@'))) {
    expect([step.with['node-version'], step.with['node-version-file']]).toEqual([undefined, '.node-version']);
  }
});
