#!/usr/bin/env node
// The norikv command. It lives outside dist/, so that it exists before a build and works in a checkout. It is CommonJS
// because `import` would start libuv's thread pool before the launcher can size it.

// Before any built code is parsed. The systemd unit does not restart a node after exit code 4.
if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(`norikv needs Node.js 26 or newer, but ${process.execPath} is ${process.version}.\n`);
  process.exit(4);
}

const { existsSync } = require('node:fs');
const { join } = require('node:path');

const entry = '../dist/launch.cjs';
if (!existsSync(join(__dirname, entry))) {
  process.stderr.write(
    'norikv is not built. In a clone, run `npm start` or `npm run build`.\n' +
      'If it was installed with `--ignore-scripts`, install the archive norikv-VERSION.tgz instead.\n',
  );
  process.exit(1);
}
require(entry);
