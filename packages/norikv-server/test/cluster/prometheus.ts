// A real Prometheus on loopback and a free port, which scrapes nodes and evaluates the published alert rules.
import { spawn } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort, sleep } from 'nori-testkit';
import { lacking, runs } from '../../../../test/support/prerequisites.js';

const RULES = fileURLToPath(new URL('../../../../deploy/prometheus/norikv.rules.yaml', import.meta.url));

/** Always true in CI. */
export const isPrometheusWanted = !lacking(runs('prometheus', '--version'), 'install Prometheus');

export interface Prometheus {
  /** The `data` of an API response. @throws Error if the response is an error */
  get<T>(path: string, parameters?: Readonly<Record<string, string>>): Promise<T>;
  stop(): Promise<void>;
}

/**
 * Resolves when Prometheus is ready. It discovers its targets five seconds later.
 * @param dir for its data
 * @param targets `host:port` of the nodes
 */
export const startPrometheus = async (dir: string, targets: readonly string[]): Promise<Prometheus> => {
  const config = {
    global: { scrape_interval: '200ms', scrape_timeout: '200ms', evaluation_interval: '200ms' },
    rule_files: [RULES],
    scrape_configs: [{ job_name: 'norikv', static_configs: [{ targets }] }],
  };
  const configFile = join(dir, 'prometheus.yml');
  // JSON is YAML.
  await writeFile(configFile, JSON.stringify(config));
  const address = `127.0.0.1:${await freePort()}`;
  const flags = [
    `--config.file=${configFile}`,
    `--storage.tsdb.path=${join(dir, 'prometheus')}`,
    `--web.listen-address=${address}`,
    '--enable-feature=exemplar-storage',
  ];
  const child = spawn('prometheus', flags, { stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  child.stderr.on('data', (chunk) => (log += String(chunk)));
  let hasEnded = false;
  const ended = new Promise<void>((resolve) => {
    const end = (): void => {
      hasEnded = true;
      resolve();
    };
    child.once('close', end).once('error', (error) => {
      log += error.message;
      end();
    });
  });
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await ended;
  };
  const isReady = (): Promise<boolean> =>
    fetch(`http://${address}/-/ready`).then(
      ({ ok }) => ok,
      () => false,
    );
  while (!(await isReady())) {
    if (hasEnded) throw new Error(`Prometheus exited: ${log}`);
    await sleep(50);
  }
  return {
    get: async <T>(path: string, parameters: Readonly<Record<string, string>> = {}): Promise<T> => {
      const response = await fetch(`http://${address}/api/v1/${path}?${new URLSearchParams(parameters)}`);
      const { status, data, error } = (await response.json()) as { status: string; data: T; error?: string };
      if (status !== 'success') throw new Error(`${path} ${JSON.stringify(parameters)}: ${error}`);
      return data;
    },
    stop,
  };
};
