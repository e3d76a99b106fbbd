// Runs a node as users do: the `norikv` command in its own process.
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { root } from './workspace.js';

export interface RunningNode {
  /** `host:port` for clients. */
  readonly address: string;
  /** `host:port` of the HTTP port. */
  readonly httpAddress: string;
  stop(): Promise<void>;
}

/**
 * @param command default: the command of this checkout
 * @param flags additional flags of `norikv start`
 */
export const startNode = async (
  dataDir: string,
  command = join(root, 'packages/norikv-server/bin/norikv.js'),
  flags: readonly string[] = [],
): Promise<RunningNode> => {
  const node = spawn(
    process.execPath,
    [command, ...['start', '--data-dir', dataDir, '--rpc-addr', '127.0.0.1:0', '--http-addr', '127.0.0.1:0'], ...flags],
    { stdio: ['ignore', 'pipe', 'ignore'] },
  );
  const exited = new Promise((resolve) => node.once('close', resolve));
  const addresses = await new Promise<Pick<RunningNode, 'address' | 'httpAddress'>>((resolve, reject) => {
    let output = '';
    node.stdout.on('data', (chunk) => {
      output += String(chunk);
      const [, address, httpAddress] = /norikv ready .*rpc=(\S+) http=http:\/\/(\S+)/.exec(output) ?? [];
      if (address !== undefined && httpAddress !== undefined) resolve({ address, httpAddress });
    });
    void exited.then(() => reject(new Error(`The node ended before it was ready: ${output}`)));
  });
  return {
    ...addresses,
    stop: async () => {
      node.kill('SIGTERM');
      await exited;
    },
  };
};
