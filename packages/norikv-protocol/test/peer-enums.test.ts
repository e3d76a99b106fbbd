import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const read = (path) => readFileSync(new URL(`../src/${path}`, import.meta.url), 'utf8');

// Only the release run emits the server's declarations, which fail if they cannot name an enum of a service.
test('the package exports the type of every enum of the peer protocol', () => {
  const enums = readdirSync(new URL('../src/gen/peer/v1', import.meta.url)).flatMap((file) =>
    Array.from(read(`gen/peer/v1/${file}`).matchAll(/^export enum (\w+)/gm), ([, name]) => name),
  );
  expect(enums).not.toEqual([]);
  expect(enums.filter((name) => !read('index.ts').includes(`type ${name} as `))).toEqual([]);
});
