// Runs the conformance driver of an SDK as a child process. clients/README.md describes the protocol.
import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

export interface DriverResponse {
  readonly id: number;
  readonly error?: { readonly code: string; readonly message: string; readonly current?: string };
  readonly [field: string]: unknown;
}

/** One client in a driver's process. */
export interface DriverClient {
  send: Driver['send'];
  /** Idempotent. */
  close(): Promise<unknown>;
}

const base64 = (text: string): string => Buffer.from(text).toString('base64');
const KEY_FIELDS = new Set(['key', 'keys', 'prefix', 'start', 'end', 'operations']);
const BASE64_FIELDS = new Set(['key', 'keys', 'reads', 'value', 'prefix', 'start', 'end']);

/** Encodes keys and values as base64, and replaces `$name` with the saved version. */
const encode = (value: unknown, versions: ReadonlyMap<string, string>, name = ''): unknown => {
  if (Buffer.isBuffer(value)) return value.toString('base64');
  if (typeof value === 'string') {
    if (BASE64_FIELDS.has(name)) return base64(value);
    return value.startsWith('$') ? versions.get(value.slice(1)) : value;
  }
  if (Array.isArray(value)) return value.map((each) => encode(each, versions, name));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, encode(each, versions, key)]));
};

/** Prefixes the keys of a request with the SDK's name, so that SDKs can share a node. Hash tags still apply. */
export const withKeyPrefix = (step: Readonly<Record<string, unknown>>, client: string): Record<string, unknown> => {
  const own = (value: unknown, name = 'key'): unknown => {
    if (Array.isArray(value))
      return value.map((each) => (name === 'operations' ? withKeyPrefix(each, client) : own(each)));
    return value === '' ? value : `${client} ${value}`;
  };
  const named = Object.entries(step).filter(([name]) => KEY_FIELDS.has(name));
  return { ...step, ...Object.fromEntries(named.map(([name, value]) => [name, own(value, name)])) };
};

/** The fields that a response must have: `returns`, with saved versions and with the keys of {@link withKeyPrefix}. */
export const expectedFields = (
  returns: Readonly<Record<string, unknown>>,
  client: string,
  versions: ReadonlyMap<string, string> = new Map(),
): Record<string, unknown> =>
  Object.fromEntries(
    Object.entries(returns).map(([field, each]) => {
      if (typeof each === 'string' && each.startsWith('$')) return [field, versions.get(each.slice(1))];
      return [field, field === 'entries' ? (each as string[]).map((key) => `${client} ${key}`) : each];
    }),
  );

export class Driver {
  readonly #process: ChildProcess;
  readonly #waiting = new Map<number, (response: DriverResponse) => void>();
  readonly #ended: Promise<number | null>;
  #stderr = '';
  #code: number | null | undefined;
  #last = 0;

  constructor(
    command: readonly string[],
    cwd: string,
    addresses: readonly string[],
    variables: NodeJS.ProcessEnv = {},
  ) {
    const [program, ...args] = command;
    const unset = { NORIKV_CERTS_DIR: undefined, NORIKV_TOKEN: undefined, NORIKV_TOKEN_FILE: undefined };
    const env = { ...process.env, ...unset, ...variables };
    this.#process = spawn(program!, [...args, ...addresses], { cwd, env, stdio: ['pipe', 'pipe', 'pipe'] });
    this.#process.stdin!.on('error', () => {});
    this.#process.stderr!.on('data', (chunk) => {
      this.#stderr = (this.#stderr + String(chunk)).slice(-100_000);
    });
    createInterface({ input: this.#process.stdout! }).on('line', (line) => {
      const response = JSON.parse(line) as DriverResponse;
      this.#waiting.get(response.id)?.(response);
      this.#waiting.delete(response.id);
    });
    this.#ended = new Promise((resolve) => {
      this.#process.once('error', (error) => {
        this.#stderr += String(error);
        resolve(-1);
      });
      this.#process.once('close', resolve);
    });
    void this.#ended.then((code) => {
      this.#code = code;
      for (const [id, settle] of this.#waiting) settle(this.#afterEnd(id));
    });
  }

  #afterEnd(id: number): DriverResponse {
    return {
      id,
      error: { code: 'ENDED', message: `The driver exited with ${this.#code}: ${this.#stderr.slice(-4000)}` },
    };
  }

  /** Sends one request. `versions` has the saved versions by name. */
  send(step: object, versions: ReadonlyMap<string, string> = new Map()): Promise<DriverResponse> {
    const id = ++this.#last;
    if (this.#code !== undefined) return Promise.resolve(this.#afterEnd(id));
    return new Promise((resolve) => {
      this.#waiting.set(id, resolve);
      this.#process.stdin!.write(`${JSON.stringify({ id, ...(encode(step, versions) as object) })}\n`);
    });
  }

  /** Creates a client from the fields of a `connect` request. If that fails, each of its calls returns the error. */
  async connect(options: object): Promise<DriverClient> {
    const client = `client ${++this.#last}`;
    const connected = await this.send({ op: 'connect', client, ...options });
    if (connected.error !== undefined) return { send: async () => connected, close: async () => {} };
    let closed: Promise<unknown> | undefined;
    const { timeoutMs } = options as { readonly timeoutMs?: number };
    return {
      send: (step, versions) => this.send({ client, timeoutMs, ...step }, versions),
      close: () => (closed ??= this.send({ op: 'close', client })),
    };
  }

  get stderr(): string {
    return this.#stderr;
  }

  signal(name: 'SIGSTOP' | 'SIGCONT'): void {
    this.#process.kill(name);
  }

  /** Closes the driver's input. Resolves to its exit code and the end of its stderr. */
  async end(): Promise<{ readonly code: number | null; readonly stderr: string }> {
    this.signal('SIGCONT');
    this.#process.stdin!.end();
    const killer = setTimeout(() => this.#process.kill('SIGKILL'), 20_000);
    const code = await this.#ended;
    clearTimeout(killer);
    return { code, stderr: this.#stderr };
  }
}

const text = (value: unknown): unknown => (typeof value === 'string' ? Buffer.from(value, 'base64').toString() : value);

/** Decodes a response to the form that cases use: strings, the keys of a scan, and the current version of an error. */
export const readable = (response: DriverResponse): Record<string, unknown> => ({
  ...response,
  ...('value' in response ? { value: text(response.value) } : {}),
  ...('values' in response ? { values: (response.values as unknown[]).map(text) } : {}),
  ...('entries' in response
    ? { entries: (response.entries as ({ key?: unknown } | null)[]).map((entry) => text(entry?.key)) }
    : {}),
  ...(response.error?.current === undefined ? {} : { current: response.error.current }),
});
