import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { lacking, runs } from '../../../../test/support/prerequisites.js';
import { launchNode } from '../cluster/launch.js';
import { withDirectory } from './norikv.js';

/** Stands in for systemd's end of the socket. */
const RECEIVER = `import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
print('bound')
while True: print(s.recv(4096).decode())`;
const hasTools = runs('systemd-notify', '--version') && runs('python3', '--version');

test.skipIf(lacking(hasTools, 'install systemd and Python'))('a node tells systemd that it has started', () =>
  withDirectory(async (dir) => {
    const path = join(dir, 'notify');
    const receiver = spawn('python3', ['-uc', RECEIVER, path]);
    onTestFinished(() => void receiver.kill());
    const lines = createInterface(receiver.stdout)[Symbol.asyncIterator]();
    await lines.next();
    const node = await launchNode(join(dir, 'data'), [], { NOTIFY_SOCKET: path });
    expect((await lines.next()).value).toBe('READY=1');
    expect(await node.stop()).toBe(0);
  }),
);
