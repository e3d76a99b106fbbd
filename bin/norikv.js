#!/usr/bin/env node
// The norikv command. It lives outside dist/, so that it exists before a build and works in a checkout.
import { existsSync } from 'node:fs';

// In a checkout, `npm run build` refreshes only the server's build, so that one comes first.
const places = ['../packages/norikv-server/dist/launch.js', '../dist/norikv.js'];
const entry = places.map((place) => new URL(place, import.meta.url)).find((url) => existsSync(url));
if (entry === undefined) {
  process.stderr.write(
    'norikv is not built. In a clone, run `npm run build`.\n' +
      'If it was installed with `--ignore-scripts`, install the archive norikv-VERSION.tgz instead.\n',
  );
  process.exit(1);
}
await import(entry.href);
