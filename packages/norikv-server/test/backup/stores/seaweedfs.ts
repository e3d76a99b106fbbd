// A real S3-compatible server on loopback: SeaweedFS, with signatures checked.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { AwsClient } from 'aws4fetch';
import { freePort } from 'nori-testkit';
import { vi } from 'vitest';
import { lacking, runs } from '../../../../../test/support/prerequisites.js';

export const BUCKET = 'backups';
const KEYS = { accessKeyId: 'test-access-key', secretAccessKey: 'test/secret+key' };
const SERVICES = ['master', 'volume', 'filer', 's3'];

export const lacksSeaweedFs = () =>
  lacking(runs('weed', 'version'), 'install SeaweedFS, so that `weed` is on the PATH');

export const variablesFor = (endpoint: string) => ({
  AWS_ACCESS_KEY_ID: KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: KEYS.secretAccessKey,
  AWS_ENDPOINT_URL: endpoint,
});

export async function startSeaweedFs() {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-s3-'));
  const credentials = [{ accessKey: KEYS.accessKeyId, secretKey: KEYS.secretAccessKey }];
  const identities = [{ name: 'test', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }];
  writeFileSync(join(dir, 's3.json'), JSON.stringify({ identities }));
  const ports = new Map<string, number>();
  for (const service of SERVICES) {
    for (const flag of [`${service}.port`, `${service}.port.grpc`]) ports.set(flag, await freePort());
  }
  const args = [
    ...['server', '-s3', `-dir=${dir}`, `-s3.config=${dir}/s3.json`, '-ip=127.0.0.1', '-ip.bind=127.0.0.1'],
    ...['-s3.ip.bind=127.0.0.1', '-s3.port.iceberg=0', '-master.telemetry=false', '-master.peers=none'],
    ...['-master.volumeSizeLimitMB=1024', '-volume.max=32', '-volume.minFreeSpace=0'],
    ...[`-filer.localSocket=${dir}/filer.sock`, `-s3.localSocket=${dir}/s3.sock`],
    ...[...ports].map(([flag, port]) => `-${flag}=${port}`),
  ];
  const child = spawn('weed', args, {
    cwd: dir,
    env: { ...process.env, TMPDIR: dir },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let log = '';
  child.stderr.on('data', (chunk) => (log = `${log}${chunk}`.slice(-2000)));
  const exited = once(child, 'close');
  const stop = async () => {
    child.kill('SIGKILL');
    await exited;
    rmSync(dir, { recursive: true, force: true });
    // No flag or variable moves these.
    for (const service of SERVICES) {
      rmSync(`/tmp/seaweedfs-${service}-grpc-${ports.get(`${service}.port.grpc`)}.sock`, { force: true });
    }
  };

  const endpoint = `http://127.0.0.1:${ports.get('s3.port')}`;
  const client = new AwsClient({ ...KEYS, service: 's3', region: 'us-east-1', retries: 0 });
  const put = async (path: string, body = '') => {
    const response = await client.fetch(`${endpoint}/${path}`, { method: 'PUT', body });
    if (!response.ok && response.status !== 409) throw new Error(`${await response.text()}\n${log}`);
  };
  try {
    await vi.waitFor(() => put(BUCKET), { timeout: 90_000, interval: 200 });
    await vi.waitFor(() => put(`${BUCKET}/ready`, 'a volume is writable'.repeat(100)), {
      timeout: 20_000,
      interval: 200,
    });
  } catch (error) {
    await stop();
    throw error;
  }
  return { endpoint, put, stop };
}
