#!/usr/bin/env node
// The norikv command. It lives outside dist/ and also looks for the server package's build, so it works in a checkout.
import { existsSync } from 'node:fs';

const places = ['../dist/norikv.js', '../packages/norikv-server/dist/launch.js'];
const entry = places.map((place) => new URL(place, import.meta.url)).find((url) => existsSync(url));
if (entry === undefined) {
  process.stderr.write(
    'norikv was installed without being built, as with `--ignore-scripts`: install the archive norikv-VERSION.tgz instead.\n',
  );
  process.exit(1);
}
await import(entry.href);
