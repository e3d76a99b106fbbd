// Parses the container files in deploy/, and runs each container as a process with the environment that it would have.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { ENTRY } from '../node-process.js';

const fileOf = (name: string): string => readFileSync(new URL(`../../../../deploy/${name}`, import.meta.url), 'utf8');

export type Environment = Readonly<Record<string, string>>;

export interface Image {
  readonly env: Environment;
  /** The shell command of `RUN`. */
  readonly install: string;
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
  readonly healthCheck: readonly string[];
  readonly user: string | undefined;
  readonly volume: string | undefined;
}

/** The arguments of the last instruction with this name. */
const instruction = (text: string, name: string): string | undefined =>
  [...text.matchAll(new RegExp(`^${name} (.*)$`, 'gm'))].at(-1)?.[1];

export const readImage = (): Image => {
  const text = fileOf('Dockerfile')
    .replace(/^#.*\n/gm, '')
    .replace(/\\\n\s*/g, '');
  const words = (name: string): string[] => JSON.parse(instruction(text, name)!.replace(/^.*?(?=\[)/, '')) as string[];
  const env = [...instruction(text, 'ENV')!.matchAll(/(\w+)=(\S+)/g)].map(([, name, value]) => [name, value]);
  return {
    env: Object.fromEntries(env) as Environment,
    install: instruction(text, 'RUN')!,
    entrypoint: words('ENTRYPOINT'),
    command: [...words('ENTRYPOINT'), ...words('CMD')],
    healthCheck: words('HEALTHCHECK'),
    user: instruction(text, 'USER'),
    volume: instruction(text, 'VOLUME'),
  };
};

export interface Service {
  readonly image?: string;
  readonly environment: Environment;
  readonly ports: readonly string[];
  readonly volumes: readonly string[];
}

export const readCompose = (name = 'compose.yaml'): Readonly<Record<string, Service>> =>
  (parse(fileOf(name), { merge: true }) as { services: Record<string, Service> }).services;

/** A process that stands in for a container. */
export interface Container {
  readonly process: ChildProcess;
  readonly log: () => string;
  /** Runs a command in it. */
  exec(
    command: readonly string[],
    input?: string,
  ): Promise<{ readonly code: number | null; readonly text: string; readonly errors: string }>;
  /** Like `docker stop`, but without the SIGKILL after a timeout. */
  stop(): Promise<number | null>;
}

const ownEnvironment = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('NORIKV_')));

/**
 * @param at maps the host names and paths in the files to local ones
 * @param local further variables, which are not mapped
 */
export const runContainer = (
  command: readonly string[],
  env: Environment,
  at: (text: string) => string,
  local: Environment = {},
): Container => {
  const here = Object.fromEntries(Object.entries(env).map(([name, value]) => [name, at(String(value))]));
  const start = ([program, ...args]: readonly string[]): ChildProcess =>
    spawn(
      program === 'node' ? process.execPath : program!,
      args.map((each) => (each === 'node' ? process.execPath : at(each)).replace('/usr/local/bin/norikv', ENTRY)),
      { env: { ...ownEnvironment, ...local, ...here }, stdio: 'pipe' },
    );
  const child = start(command);
  let log = '';
  for (const stream of [child.stdout!, child.stderr!]) stream.on('data', (chunk) => (log += String(chunk)));
  const ended = once(child, 'exit').then(([code]) => code as number | null);
  return {
    process: child,
    log: () => log,
    exec: async (words, input = '') => {
      const process = start(words);
      let [text, errors] = ['', ''];
      process.stdin!.on('error', () => {}).end(input);
      process.stderr!.on('data', (chunk) => (errors += String(chunk)));
      process.stdout!.on('data', (chunk) => (text += String(chunk)));
      const [code] = (await once(process, 'close')) as [number | null];
      return { code, text, errors };
    },
    stop: () => {
      child.kill('SIGTERM');
      return ended;
    },
  };
};
