#!/usr/bin/env node
// The entry point of the nori-lsm command. It loads the program only on a Node.js that can parse it.
export {};

if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(`nori-lsm needs Node.js 26 or newer, but ${process.execPath} is ${process.version}.\n`);
  process.exit(2);
}
void import('./program.js').then(({ runProgram }) => runProgram());
