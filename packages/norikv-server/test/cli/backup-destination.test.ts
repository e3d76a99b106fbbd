import { expect, test } from 'vitest';
import { openDestination } from '../../src/cli/backup/destination.js';

test.each([
  ['backups', 'backups'],
  ['"my backups"\r\n', 'my backups'],
  ['file:///var/my%20backups', '/var/my backups'],
  ['s3-backups/a:b', 's3-backups/a:b'],
])('DEST %j is the directory %j', async (text, location) => {
  expect((await openDestination(text)).location).toBe(location);
});

test.each(['s3:/bucket', 's3//bucket', 's3:bucket', 'gs://bucket', 'https://id:hidden@localhost/a', '-', '~/a', ''])(
  'DEST %j does not become a directory',
  async (text) => {
    const failure = await openDestination(text).catch((error) => error);
    expect(failure).toMatchObject({ code: 'USAGE', message: expect.not.stringContaining('hidden') });
  },
);
