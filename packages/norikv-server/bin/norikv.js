#!/usr/bin/env node
// The norikv command. Lives outside dist so that package managers can link it before the first build. It is CommonJS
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
  process.stderr.write('norikv is not built yet: run `npm run build` in the repository first.\n');
  process.exit(1);
}
require(entry);
