import { describe, expect, test } from 'vitest';
import { ConfigError } from '../../src/config/config-error.js';
import { type LoadedConfig, loadConfig } from '../../src/config/load.js';
import { AUTO, environmentOf, SETTINGS, type Setting } from '../../src/config/settings.js';
import { decodeText } from '../../src/config/text.js';

interface Given {
  readonly flags?: Record<string, unknown>;
  readonly env?: Record<string, string>;
  readonly yaml?: string;
}

const load = ({ flags = {}, env = {}, yaml }: Given): Promise<LoadedConfig> =>
  loadConfig({
    flags: yaml === undefined ? flags : { ...flags, config: 'norikv.yaml' },
    env,
    memory: { usableBytes: 16 * 2 ** 30, isLimited: false },
    readText: async () => yaml ?? '',
  });

const problemsOf = async (given: Given): Promise<readonly string[]> => {
  const error = await load(given).then(
    () => undefined,
    (failure: unknown) => failure,
  );
  expect(error).toBeInstanceOf(ConfigError);
  return (error as ConfigError).problems;
};

const threeOf = (values: readonly string[]): [string, string, string] => [
  values[0]!,
  values[1 % values.length]!,
  values[2 % values.length]!,
];

/** Three allowed values of each setting, as text, none of them the default. */
const samples = (setting: Setting): [string, string, string] => {
  switch (setting.kind.type) {
    case 'text':
      return ['aa', 'bb', 'cc'];
    case 'key-source':
      return ['a', 'b', 'c'];
    case 'address':
      return ['127.0.0.1:0', '[::1]:0', 'localhost:0'];
    // Never the node's own address, which would require `expect` to match the count.
    case 'addresses':
      return ['10.0.0.1:7449', 'db2.example:7449', '10.0.0.1:7449,[::1]:7450'];
    case 'advertised':
      return ['a.example:1', '[2001:db8::1]:7448', '10.0.0.1:65535'];
    case 'hosts':
      return ['a.example', 'b.example', 'c.example,d.example'];
    // Without --join, only the node itself can be an initial member.
    case 'node-ids':
      return ['n1', 'n1', 'n1'];
    case 'origins':
      return ['https://a.example', 'http://localhost:3000', 'https://a.example:8443,tauri://localhost'];
    case 'memory':
      return ['500 MiB', '600 MiB', '700 MiB'];
    case 'port-range':
      return ['9000-9002', '9000-9005', '10000-65535'];
    case 'integer':
      if (setting.key === 'workers') return ['2', '3', '4'];
      if (setting.key === 'hold-feature-level') return ['15', '15', '15'];
      if (setting.key === 'expect') return ['1', '1', '1'];
      if (setting.kind.max < 13) return ['1', '2', '3'];
      return setting.kind.min > 11 ? ['111', '112', '113'] : ['11', '12', '13'];
    case 'choice':
      return threeOf(setting.kind.choices.filter((choice) => choice !== setting.default));
    case 'switch':
      return ['true', 'true', 'true'];
  }
};

const keyFor = ({ key }: Setting) => (key === 'encryption-key-once' ? { 'encryption-key-file': 'key' } : {});

describe('precedence', () => {
  for (const setting of SETTINGS) {
    const [flag, env, file = env] = samples(setting);
    const base = ['tls', 'auth'].includes(setting.key) ? { 'certs-dir': 'certs' } : keyFor(setting);
    const inFlags = { ...base, [setting.key]: flag };
    const inEnv = { [environmentOf(setting)]: env };
    const yaml = `# first line\n${setting.key}: "${file}"\n`;
    const of = (loaded: LoadedConfig) => loaded.resolved.find((resolved) => resolved.setting === setting);
    const text = (loaded: LoadedConfig) => String(of(loaded)?.value);

    test(`${setting.key}: a flag wins over the environment, that over the file, that over the default`, async () => {
      const all = await load({ flags: inFlags, env: inEnv, yaml });
      expect([text(all), of(all)?.source]).toEqual([flag, { kind: 'flag', name: `--${setting.key}` }]);
      const two = await load({ flags: base, env: inEnv, yaml });
      expect([text(two), of(two)?.source]).toEqual([env, { kind: 'env', name: environmentOf(setting) }]);
      const one = await load({ flags: base, yaml });
      expect([text(one), of(one)?.source]).toEqual([file, { kind: 'file', name: 'norikv.yaml:2' }]);
      const none = await load({});
      // memory-budget.test.ts checks the derived values.
      const value = setting.default === AUTO ? expect.anything() : setting.default;
      expect([of(none)?.value, of(none)?.source]).toEqual([value, { kind: 'default', name: '' }]);
    });
  }

  test('the file is named by a flag, or else by NORIKV_CONFIG', async () => {
    const read: string[] = [];
    const readText = async (path: string) => {
      read.push(path);
      return 'node-id: from-file';
    };
    const both = await loadConfig({ flags: { config: 'a.yaml' }, env: { NORIKV_CONFIG: 'b.yaml' }, readText });
    const env = await loadConfig({ flags: {}, env: { NORIKV_CONFIG: 'b.yaml' }, readText });
    expect(read).toEqual(['a.yaml', 'b.yaml']);
    expect([both.file, env.file, env.config.nodeId]).toEqual(['a.yaml', 'b.yaml', 'from-file']);
  });

  test('an empty variable counts as not set, and variables of other programs do not matter', async () => {
    const { config } = await load({ env: { NORIKV_NODE_ID: '', NORIKV_SERVICE_HOST: '10.0.0.1' } });
    expect(config.nodeId).toBe('n1');
  });

  test('the compression is read from its variable, and an unknown one is refused with the choices', async () => {
    expect((await load({ env: { NORIKV_COMPRESSION: 'none' } })).config.compression).toBe('none');
    await expect(load({ env: { NORIKV_COMPRESSION: 'zip' } })).rejects.toThrow(/auto, lz4, none/);
  });
});

describe('values', () => {
  test('max-clock-skew-ms accepts 0, but nothing else below 100', async () => {
    expect((await load({ flags: { 'max-clock-skew-ms': '0' } })).config.maxClockSkewMs).toBe(0);
    expect((await load({ flags: { 'max-clock-skew-ms': '100' } })).config.maxClockSkewMs).toBe(100);
    const [problem] = await problemsOf({ flags: { 'max-clock-skew-ms': '99' } });
    expect(problem).toContain('allowed: 0, or a whole number from 100');
  });

  test('are converted to the types and units of NodeConfig', async () => {
    const { config } = await load({
      yaml: [
        'node-id: node-7',
        'rpc-addr: "[::1]:7447"',
        'http-addr: localhost:0',
        'memtable-mb: 16',
        'block-cache-mb: 2',
        'drain-timeout-ms: 0',
        'allowed-hosts: [Kv.Example, "::1"]',
        'fsync: always',
        'insecure: true',
      ].join('\n'),
    });
    expect(config).toMatchObject({
      nodeId: 'node-7',
      rpcAddr: { host: '::1', port: 7447 },
      httpAddr: { host: 'localhost', port: 0 },
      memtableBytes: 16 * 1024 * 1024,
      blockCacheBytes: 2 * 1024 * 1024,
      logSegmentBytes: 128 * 1024 * 1024,
      historyBytes: 256 * 1024 * 1024,
      maxSnapshotsPerUser: 4096,
      maxPinnedBytes: 4096 * 1024 * 1024,
      snapshotBytesPerSecond: 32 * 1024 * 1024,
      scrubBytesPerSecond: 4 * 1024 * 1024,
      scrubIntervalMs: 86_400_000,
      maxBackupAgeMs: 93_600_000,
      ballastBytes: 64 * 1024 * 1024,
      drainTimeoutMs: 0,
      allowedHosts: ['kv.example', '::1'],
      fsync: 'always',
      insecure: true,
      join: [],
      expect: 1,
    });
  });

  test('keep their YAML source text when they look like numbers', async () => {
    const { config } = await load({ yaml: 'node-id: 007\ndata-dir: 1.10\nmemtable-mb: 16\n' });
    expect(config).toMatchObject({ nodeId: '007', dataDir: '1.10', memtableBytes: 16 * 1024 * 1024 });
  });

  test("limit the default drain to half of a container's 10 s stop timeout", async () => {
    expect((await load({})).config.drainTimeoutMs).toBeLessThanOrEqual(5_000);
  });

  test('origins are canonicalized as browsers send them', async () => {
    const given = ' HTTPS://App.Example:443/ ,http://LOCALHOST:3000, https://bücher.example,"Tauri://Localhost"';
    const { config } = await load({ env: { NORIKV_ALLOWED_ORIGINS: given } });
    expect(config.allowedOrigins).toEqual([
      'https://app.example',
      'http://localhost:3000',
      'https://xn--bcher-kva.example',
      'tauri://localhost',
    ]);
  });

  test('are frozen', async () => {
    const { config } = await load({});
    expect(Object.isFrozen(config)).toBe(true);
    expect(Object.isFrozen(config.rpcAddr)).toBe(true);
    expect(Object.isFrozen(config.allowedHosts)).toBe(true);
  });

  test('an empty file is fine, one of comments too', async () => {
    await expect(load({ yaml: '' })).resolves.toBeDefined();
    await expect(load({ yaml: '# nothing\n' })).resolves.toBeDefined();
  });
});

describe('rejects', () => {
  const cases: [what: string, given: Given, message: RegExp][] = [
    [
      'an unknown setting, listing the known ones',
      { yaml: 'node-id: a\ncolour: 1\n' },
      /^colour \(norikv\.yaml:2\): unknown setting; remove it, or use one of: node-id, data-dir, rpc-addr, .*log-format$/,
    ],
    ['a port out of range', { flags: { 'rpc-addr': '127.0.0.1:70000' } }, /^rpc-addr \(--rpc-addr\): .*0 to 65535/],
    ['an address without port', { env: { NORIKV_HTTP_ADDR: '127.0.0.1' } }, /^http-addr \(NORIKV_HTTP_ADDR\): "127/],
    ['an IPv6 address without brackets', { flags: { 'rpc-addr': '::1:7447' } }, /an IPv6 host in brackets/],
    ['an invalid IPv4 address', { flags: { 'rpc-addr': '300.1.1.1:1' } }, /^rpc-addr/],
    ['a broken IPv6 address', { flags: { 'rpc-addr': '[::1::2]:1' } }, /^rpc-addr/],
    ['an empty value in YAML', { yaml: '\n\nrpc-addr:\n' }, /^rpc-addr \(norikv\.yaml:3\): null is not allowed/],
    ['a list where a word belongs', { yaml: 'node-id: [a]' }, /^node-id \(norikv\.yaml:1\): \["a"\] is not allowed/],
    ['a number out of range', { yaml: 'memtable-mb: 2' }, /whole number from 4 to 1024 \(MiB\)/],
    ['a fraction', { yaml: 'memtable-mb: 8.5' }, /^memtable-mb .* 8\.5 is not allowed/],
    ['a negative number', { flags: { 'drain-timeout-ms': '-1' } }, /^drain-timeout-ms .*"-1" is not allowed/],
    ['all origins', { env: { NORIKV_ALLOWED_ORIGINS: '*' } }, /^allowed-origins .*"\*" is not allowed: a wildcard/],
    ['a wildcard origin', { yaml: 'allowed-origins: ["https://*.example"]' }, /list each origin$/],
    ['the origin of files', { flags: { 'allowed-origins': 'null' } }, /pages of any site can have this origin/],
    ['an origin without scheme', { flags: { 'allowed-origins': 'localhost:3000' } }, /use https:\/\/localhost:3000 or/],
    ['an origin with a path', { yaml: 'allowed-origins: https://a.example/b?c' }, /use https:\/\/a\.example$/],
    ['an origin without a host', { yaml: 'allowed-origins: ["https://"]' }, /use the form https:\/\/app\.example$/],
    ['an unknown word', { yaml: 'fsync: sometimes' }, /^fsync .*allowed: batch, always, os$/],
    ['an invalid boolean', { env: { NORIKV_INSECURE: 'maybe' } }, /^insecure .*allowed: true, false$/],
    ['a node name with a slash', { flags: { 'node-id': 'a/b' } }, /^node-id .*1 to 63 letters/],
    ['a key given twice', { yaml: 'node-id: a\nnode-id: b\n' }, /^norikv\.yaml:2:1: /],
    ['broken YAML, with its line', { yaml: 'node-id: a\njoin: [\n' }, /^norikv\.yaml:\d+:\d+: /],
    ['a file that is not a mapping', { yaml: '- a\n- b\n' }, /^norikv\.yaml:1: .*mapping/],
    ['two listeners on one address', { flags: { 'http-addr': '127.0.0.1:7447' } }, /^http-addr: .*taken by rpc-addr/],
    ['an open address without --insecure', { flags: { 'rpc-addr': '0.0.0.0:7447' } }, /^rpc-addr: .*--insecure$/],
    ['an open IPv6 address without --insecure', { flags: { 'http-addr': '[::]:8080' } }, /^http-addr: .*--insecure$/],
    ['a host name without --insecure', { flags: { 'rpc-addr': 'db.example:1' } }, /^rpc-addr: .*--insecure$/],
    ['expect above the IP addresses', { flags: { join: '127.0.0.1:1,[::1]:1', expect: '3' } }, /^expect: 3 .*is 2$/],
    ['expect below the length of join', { flags: { join: 'a:1,b:1,c:1', expect: '2' } }, /^expect: 2 .*which is 3$/],
    ['expect against the IDs', { flags: { join: 'a:1', expect: '3', 'initial-members': 'a,b' } }, /^expect: 3 .*is 2$/],
    ['initial members without join', { flags: { 'initial-members': 'n1,n2' } }, /^initial-members: 2 .*is empty/],
    ['another single initial member', { flags: { 'initial-members': 'n2' } }, /^initial-members: .*not list n1/],
    ['an ID named twice', { flags: { join: 'a:1', 'initial-members': 'a,a' } }, /^initial-members: a is listed twice/],
    ['an address as an ID', { flags: { join: 'a:1', 'initial-members': 'a:1' } }, /a list of node IDs$/],
    ['the setting bootstrap', { yaml: 'bootstrap: never\n' }, /bootstrap/],
    ['expect without join', { flags: { expect: '3' } }, /^expect: 3 .*--join is empty/],
    ['a node without port', { flags: { join: 'a:0' } }, /^join .*ports from 1 to 65535$/],
    ['a node named twice', { flags: { join: 'a:1,a:1', expect: '2' } }, /^join: a:1 is listed twice/],
  ];
  for (const [what, given, message] of cases) {
    test(`${what}`, async () => {
      const problems = await problemsOf(given);
      expect(problems).toHaveLength(1);
      expect(problems[0]).toMatch(message);
    });
  }

  test('the problems of all sources in one error', async () => {
    const problems = await problemsOf({
      flags: { fsync: 'x' },
      env: { NORIKV_EXPECT: 'y' },
      yaml: 'one: 1\ntwo: 2\njoin: 7\n',
    });
    expect(problems.map((problem) => problem.split(' ')[0]).sort()).toEqual(['expect', 'fsync', 'join', 'one', 'two']);
  });

  test('an invalid value even if another source overrides it', async () => {
    expect(await problemsOf({ flags: { fsync: 'os' }, yaml: 'fsync: nope' })).toHaveLength(1);
  });

  test('a file that cannot be read is named', async () => {
    const readText = () => Promise.reject(new Error('ENOENT: no such file'));
    const loading = loadConfig({ flags: { config: 'gone.yaml' }, env: {}, readText });
    await expect(loading).rejects.toThrow('config: the file gone.yaml cannot be read: ENOENT: no such file');
  });

  test('open addresses are allowed with --insecure', async () => {
    const { config } = await load({ flags: { insecure: true, 'rpc-addr': '0.0.0.0:7447' } });
    expect(config.rpcAddr).toEqual({ host: '0.0.0.0', port: 7447 });
  });

  test('join may list only this node', async () => {
    const { config } = await load({ flags: { join: '127.0.0.1:7449', expect: '1' } });
    expect(config.join).toEqual(['127.0.0.1:7449']);
  });

  test('a name in join may stand for several initial members', async () => {
    expect((await load({ flags: { join: 'all.example:7449', expect: '3' } })).config.expect).toBe(3);
    const { config } = await load({ yaml: 'join: all.example:7449\ninitial-members: [007, b]\n' });
    expect(config).toMatchObject({ initialMembers: ['007', 'b'] });
    const yaml = 'join: all.example:7449\nnode-id: &id 1.10\ndata-dir: *id\ninitial-members: [*id, 007]\n';
    expect((await load({ yaml })).config).toMatchObject({ dataDir: '1.10', initialMembers: ['1.10', '007'] });
  });

  test('joining an existing cluster does not need expect', async () => {
    const { config } = await load({ yaml: 'join: [n1.example:7449, "[::1]:7450"]\n' });
    expect(config.join).toEqual(['n1.example:7449', '[::1]:7450']);
  });
});

describe('untidy input', () => {
  const unseen = ['\r', '\n', ' ', '\t', '\u00a0', '\ufeff', '\u200b'];
  test.each(SETTINGS)('$key may be quoted or surrounded by invisible characters', async (setting) => {
    const [value] = samples(setting);
    const read = async (given: Given) =>
      (await load({ ...given, flags: { ...keyFor(setting), ...given.flags } })).config[setting.field];
    const clean = await read({ flags: { [setting.key]: value } });
    for (const text of [`"${value}"`, `'${value}' `, ...unseen.flatMap((one) => [one + value, value + one])]) {
      expect(await read({ flags: { [setting.key]: text } }), JSON.stringify(text)).toEqual(clean);
      expect(await read({ env: { [environmentOf(setting)]: text } }), JSON.stringify(text)).toEqual(clean);
      const yaml = `${setting.key}: ${JSON.stringify(text)}`;
      expect(await read({ yaml }), JSON.stringify(text)).toEqual(clean);
    }
    if (setting.refusesEmpty) return;
    expect(await read({ env: { [environmentOf(setting)]: ' \r' } })).toEqual(await read({}));
  });

  test('keywords are case-insensitive, and switches accept synonyms', async () => {
    const { config } = await load({ yaml: 'LOG-LEVEL: WARN\nFsync: Always\ninsecure: Yes\n' });
    expect(config).toMatchObject({ logLevel: 'warn', fsync: 'always', insecure: true });
    const words = ['True', 'on', '1', 'False', 'NO', 'off', '０'];
    const switches = words.map(async (word) => (await load({ env: { NORIKV_INSECURE: word } })).config.insecure);
    expect(await Promise.all(switches)).toEqual([true, true, true, false, false, false, false]);
  });

  test('files may have any line endings and Unicode spaces', async () => {
    const lines = ['node-id: db1', 'fsync: os', 'data-dir: /a b', ''];
    for (const end of ['\r\n', '\r', '\u2028', ' \r\n']) {
      const { config } = await load({ yaml: lines.join(end) });
      expect(config, JSON.stringify(end)).toMatchObject({ nodeId: 'db1', fsync: 'os', dataDir: '/a b' });
    }
    const { config } = await load({
      yaml: '\ufeffnode-id:\u00a0db1\n\u200bfsync:\u2003os\njoin:\n\u00a0 - a:1\n',
    });
    expect(config).toMatchObject({ nodeId: 'db1', fsync: 'os', join: ['a:1'] });
  });

  test.each([
    [
      { flags: { 'data-dir': '~/kv' } },
      'data-dir (--data-dir): "~/kv" is not allowed: ~ was not expanded by a shell; use the full path, or ./~ for',
    ],
    [{ yaml: 'data-dir: ~me/kv' }, 'or ./~me for a literal name'],
    [
      { env: { NORIKV_DATA_DIR: '$HOME/kv\r' } },
      'data-dir (NORIKV_DATA_DIR): "$HOME/kv\\r" is not allowed: $HOME was not expanded',
    ],
    [{ env: { NORIKV_DATA_DIR: '/a\n/b' } }, 'control characters'],
    [{ yaml: 'data-dir: /m\ufffdller' }, 'not valid UTF-8'],
    [{ env: { NORIKV_CONFIG: '~/norikv.yaml' } }, 'config (NORIKV_CONFIG): "~/norikv.yaml" is not allowed: ~ was not'],
    [{ env: { NORIKV_FSYNC: 'o\u00a0s\u200b' } }, 'fsync (NORIKV_FSYNC): "o\\u00a0s\\u200b" is not allowed'],
    [{ yaml: 'node-id: a\n\tfsync: os' }, 'norikv.yaml:2:1: Tabs are not allowed as indentation'],
    [{ yaml: 'node-id: a\nfsync:os' }, 'add a space after the colon'],
    [{ yaml: 'node-id: a\n---\nfsync: os' }, 'norikv.yaml:2:1: a second document begins here (---)'],
    [{ yaml: 'data-dir: "C:\\data"' }, 'put text with backslashes in single quotes'],
    [{ yaml: 'node-id: a\nNode-Id: b' }, 'norikv.yaml:2:1: node-id is given twice'],
  ] as [Given, string][])('%j is rejected with a reason', async (given, why) => {
    const problems = await problemsOf(given);
    expect(problems).toEqual([expect.stringContaining(why)]);
  });

  test('a literal ~ can be written as ./~', async () => {
    expect((await load({ flags: { 'data-dir': './~' } })).config.dataDir).toBe('./~');
  });

  test('files must be UTF-8, with or without a byte order mark', () => {
    const text = 'data-dir: /müller\n';
    for (const saved of [text, `\ufeff${text}`]) expect(decodeText(Buffer.from(saved))).toBe(text);
    for (const encoding of ['latin1', 'utf16le']) expect(decodeText(Buffer.from(text, encoding))).toBeUndefined();
  });
});

test.each(['rpc-addr: [::1]:7447', 'join: [[::1]:7449, [::1]:7459]'])(
  'the error for %s suggests quotes',
  async (yaml) => {
    expect(await problemsOf({ yaml })).toEqual([
      expect.stringMatching(/^norikv.yaml:1:\d+: .*; put addresses that begin with \[ in quotes$/),
    ]);
  },
);

describe('limits of the YAML file', () => {
  const lines = (count: number, line: (at: number) => string): string =>
    Array.from({ length: count }, (_, at) => line(at)).join('\n');
  const bomb = lines(9, (at) => `a${at + 1}: &a${at + 1} [${`*a${at},`.repeat(9)}]`);

  test.each([
    ['nested lists', `join: ${'['.repeat(500_000)}`, ':1:39: the file is nested more than 32 deep'],
    ['nested mappings', `join: ${'{a: '.repeat(9000)}${'}'.repeat(9000)}`, 'nested more than 32 deep'],
    ['nested block lists', `join:\n${'- '.repeat(9000)}a`, 'nested more than 32 deep'],
    ['nested keys', '? '.repeat(9000), 'nested more than 32 deep'],
    ['deep indentation', lines(1000, (at) => `${' '.repeat(at)}a:`), 'nested more than 32 deep'],
    ['many values', `join: [${'{},'.repeat(300_000)}]`, 'more than 50000 YAML tokens'],
    ['an alias bomb', `a0: &a0 [x]\n${bomb}`, ':2:10: the alias "*a0" puts a list or mapping inside another'],
    ['a list that contains itself', 'join: &a [*a]', 'inside another'],
    ['a file that contains itself', '&a\njoin: *a', 'inside another'],
    ['many aliases', `join: [&a x, ${'*a,'.repeat(101)}]`, 'more than 100 aliases'],
    ['an unquoted wildcard', 'allowed-hosts: *.example.com', 'put text that begins with * in quotes'],
    ['an unquoted star', 'allowed-origins: *', 'put text that begins with * in quotes'],
    ['Markdown fences', '```yaml\nnode-id: a\n```', 'remove the Markdown fences'],
    ['a long run of spaces', `node-id: "a${' '.repeat(500_000)}b"`, 'node-id'],
  ])('names the cause for %s', async (_, yaml, expected) => {
    expect(await problemsOf({ yaml })).toEqual([expect.stringContaining(expected)]);
  });

  test('lists only the first of many problems in the message', async () => {
    await expect(load({ yaml: lines(50, (at) => `other${at}: 1`) })).rejects.toThrow(
      /other19 [^(]*\([^(]*; and 30 more$/,
    );
  });

  test('accepts aliases of values and of lists, and a long list', async () => {
    const hosts = lines(3000, (at) => `  - host${at}`);
    const yaml = `node-id: &id db1\nzone: *id\njoin: &none []\nallowed-origins: *none\nallowed-hosts:\n  - *id\n${hosts}`;
    const { config } = await load({ yaml });
    expect([config.zone, config.allowedHosts[0], config.allowedHosts.length]).toEqual(['db1', 'db1', 3001]);
  });
});

const fromYaml = (text: string) => loadConfig({ flags: { config: 'n.yaml' }, env: {}, readText: async () => text });

test.each([
  ['rpc-adr', 'rpc-addr'],
  ['dataDir', 'data-dir'],
  ['NORIKV_NODE_ID', 'node-id'],
  ['wokrers', 'workers'],
  ['memory', 'memory-budget'],
])('the unknown setting %s gets the suggestion %s', async (given, meant) => {
  await expect(fromYaml(`${given}: 1`)).rejects.toThrow(`(n.yaml:1): unknown setting; did you mean ${meant}?`);
});

test("the workers' memory error names the lines of both settings", async () => {
  await expect(fromYaml('workers: 2\nmemory-budget: 512MiB')).rejects.toThrow(
    'workers (n.yaml:1): 2 workers need at least 768 MiB, but memory-budget (n.yaml:2) is 512 MiB',
  );
});

test('compression takes a codec or a switch, and names the choices for anything else', async () => {
  const chosen = async (given: Given) => (await load(given)).config.compression;
  expect(await chosen({})).toBe('auto');
  expect(await chosen({ env: { NORIKV_COMPRESSION: ' LZ4' } })).toBe('lz4');
  expect(await chosen({ yaml: 'compression: true' })).toBe('lz4');
  expect(await chosen({ flags: { compression: 'off' } })).toBe('none');
  expect((await problemsOf({ flags: { compression: 'zstd' } })).join()).toMatch(/zstd.*lz4.*none/);
});
