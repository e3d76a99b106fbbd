#!/usr/bin/env node
// The norikv command. It lives outside dist/, so that it exists before a build and works in a checkout. It is CommonJS
// because `import` would start libuv's thread pool before the launcher can size it.
const { existsSync } = require('node:fs');
const { join } = require('node:path');

// In a checkout, `npm run build` refreshes only the server's build, so that one comes first.
const places = ['../packages/norikv-server/dist/launch.js', '../dist/norikv.js'];
const entry = places.find((place) => existsSync(join(__dirname, place)));
if (entry === undefined) {
  process.stderr.write(
    'norikv is not built. In a clone, run `npm run build`.\n' +
      'If it was installed with `--ignore-scripts`, install the archive norikv-VERSION.tgz instead.\n',
  );
  process.exit(1);
}
// Node.js 21 and 22 before 22.12 cannot require an ES module.
if (process.features.require_module) require(entry);
else import(entry);
