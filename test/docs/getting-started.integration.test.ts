// Follows the advice of docs/getting-started.md for a taken port, with this checkout's build. The page's other steps need
// a fresh copy of the repository, so test/packaging/first-start.release.test.ts has them.
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { namedPrograms } from '../support/manual-shell.js';
import { root } from '../support/workspace.js';
import {
  cleanEnv,
  launch,
  PAGE,
  run,
  selectOtherPort,
  startOnOtherPorts,
  steps,
  unknownBlocks,
} from './getting-started.js';

test('every shell block of the page is tested', () => expect(unknownBlocks).toEqual([]));

test("with all default ports taken, the page's advice reaches the node from a program and the CLI", async () => {
  const project = mkdtempSync(join(tmpdir(), 'norikv-taken-port-'));
  onTestFinished(() => rmSync(project, { recursive: true, force: true }));
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(root, join(project, 'node_modules/norikv'));
  const npx = `npx() { shift; "${process.execPath}" "${root}/packages/norikv-server/bin/norikv.js" "$@"; }\n`;

  // Only the page's own ports can collide with a default, and `config print` checks them without binding any.
  await run(npx + startOnOtherPorts.replace('start', 'config print'), project);

  // From here on, ports of this test stand in for the defaults, and free ones for those of the advice.
  const env = { ...cleanEnv };
  for (const name of ['RPC', 'PEER', 'GOSSIP', 'HTTP']) {
    const occupant = createServer((socket) => socket.destroy());
    onTestFinished(() => void occupant.close());
    await once(occupant.listen(0, '127.0.0.1'), 'listening');
    env[`NORIKV_${name}_ADDR`] = `127.0.0.1:${occupant.address().port}`;
  }
  const advised = startOnOtherPorts.match(/:\d+/g);
  const free = await freePorts(advised.length);
  const onFreePorts = (commands) => npx + commands.replace(/:\d+/g, (port) => `:${free[advised.indexOf(port)]}`);
  for (const [name, text] of namedPrograms(PAGE)) {
    writeFileSync(join(project, name), text.replace('127.0.0.1:7447', env.NORIKV_RPC_ADDR));
  }

  const node = launch(onFreePorts(startOnOtherPorts), project, env);
  onTestFinished(async () => void (await node.stop()));
  await node.ready(60_000);
  const [command, documented] = steps[0];
  const secondTerminal = `${onFreePorts(selectOtherPort)}${command}\nnpx norikv get greeting`;
  expect(await run(secondTerminal, project)).toBe(`${documented}hello\n`);
}, 120_000);
