// The conformance cases for TLS, tokens and grants, in the form of cases.ts.
import type { Case, Step } from './cases.js';

/** What the secured cases know about their cluster of three nodes. */
export interface SecuredSetup {
  /** `host:port` of one node. The certificates also cover `localhost`. */
  readonly address: string;
  readonly caFile: string;
  readonly caPem: string;
  readonly foreignCaFile: string;
  /** All but `unknown` belong to a user who may write `shop:` and read `shared:`. Only `kept` is never dropped. */
  readonly tokens: Readonly<Record<'kept' | 'rotated' | 'fixed' | 'inFile' | 'unknown', string>>;
}

/** A step that the test executes itself. `dropToken` waits until all nodes know. */
export type SetupStep = { readonly dropToken: string } | { readonly writeTokenFile: string };

export interface SecuredCase {
  readonly name: string;
  /** What the SDK must offer besides tokens: TLS options, or the `NORIKV_*` variables. */
  readonly needs?: 'tls' | 'variables';
  /** The fields of a `connect` request. Absent for the client that is configured by the variables. */
  readonly connect?: Readonly<Record<string, unknown>>;
  /** If the first step must fail, `connect` may fail in its place. */
  readonly steps: readonly (Case['steps'][number] | SetupStep)[];
}

const asSavedOnWindows = (text: string): string => `\uFEFF${text.trim()}\n`.replaceAll('\n', '\r\n');

/** Enough keys to need a leader on every node. */
const SPREAD = Array.from({ length: 12 }, (_, i) => `shop:${i}`);

const works = (value: string): Case['steps'] => [
  { request: { op: 'put', key: 'shop:works', value } },
  { request: { op: 'get', key: 'shop:works' }, returns: { value } },
];

const refused = (fails: string, says?: RegExp): Case['steps'] => [
  { request: { op: 'get', key: 'shop:works' }, fails, ...(says && { says }) },
];

const denied = (request: Step): Case['steps'][number] => ({ request, fails: 'PERMISSION_DENIED' });

export const securedCases = ({ address, caFile, caPem, foreignCaFile, tokens }: SecuredSetup): SecuredCase[] => {
  const token = tokens.kept;
  const anonymous = { endpoints: [`https://${address}`], caFile };
  const secure = { ...anonymous, token };
  const bare = { endpoints: [address], token };
  const withTlsOptions: Omit<SecuredCase, 'needs'>[] = [
    {
      name: 'a CA as PEM with a BOM and CRLF selects TLS',
      connect: { ...bare, caPem: asSavedOnWindows(caPem) },
      steps: works('pem'),
    },
    { name: 'a server name is verified', connect: { ...secure, serverName: 'localhost' }, steps: works('name') },
    ...Object.entries({
      'another CA': { ...secure, caFile: foreignCaFile },
      "the system's CAs": { ...bare, tls: true },
      'a server name that the certificate lacks': { ...secure, serverName: 'other.test' },
    }).map(([what, connect]) => ({ name: `${what} fails`, connect, steps: refused('UNAVAILABLE', /certificate/i) })),
    ...Object.entries({
      'http:// with a CA': { ...secure, endpoints: [`http://${address}`] },
      'https:// without TLS': { endpoints: secure.endpoints, token, tls: false },
      'http:// beside https://': { endpoints: [`http://${address}`, `https://${address}`], token },
    }).map(([what, connect]) => ({ name: `${what} is invalid`, connect, steps: refused('INVALID_ARGUMENT') })),
  ];
  return [
    {
      name: 'a token with a BOM and CRLF works on every node',
      connect: { ...secure, token: asSavedOnWindows(token) },
      steps: [
        ...SPREAD.map((key) => ({ request: { op: 'put', key, value: key } as const })),
        { request: { op: 'getMany', keys: SPREAD }, returns: { values: SPREAD } },
        { request: { op: 'get', key: 'shop:1', consistency: 'stale' } },
        { request: { op: 'scan', prefix: 'shop:1' }, returns: { entries: ['shop:1', 'shop:10', 'shop:11'] } },
      ],
    },
    ...withTlsOptions.map((each) => ({ ...each, needs: 'tls' as const })),
    { name: 'no token is refused', connect: anonymous, steps: refused('UNAUTHENTICATED', /token/i) },
    {
      name: 'an unknown token is refused',
      connect: { ...secure, token: tokens.unknown },
      steps: refused('UNAUTHENTICATED', /token/i),
    },
    { name: 'plaintext is refused', connect: bare, steps: refused('UNAUTHENTICATED', /TLS/) },
    {
      name: 'a token with a space is invalid',
      connect: { ...secure, token: `Bearer ${token}` },
      steps: refused('INVALID_ARGUMENT'),
    },
    {
      name: 'a denied operation fails alone',
      connect: secure,
      steps: [
        denied({ op: 'put', key: 'shared:a', value: '1' }),
        denied({ op: 'delete', key: 'shared:a' }),
        denied({ op: 'get', key: 'other:a' }),
        denied({ op: 'scan', prefix: 'sh' }),
        { request: { op: 'get', key: 'shared:a' }, returns: { value: null } },
        ...works('after denials'),
      ],
    },
    {
      name: 'a count needs a read grant for its whole range, and a prefix delete a write grant',
      connect: { ...secure, consistency: 'stale' },
      steps: [
        ...['shop:old:1', 'shop:old:2'].map((key) => ({ request: { op: 'put', key, value: key } as const })),
        denied({ op: 'count', prefix: 'sh' }),
        denied({ op: 'scan', prefix: 'sh', keysOnly: true }),
        { request: { op: 'count', prefix: 'shared:' }, returns: { count: 0 } },
        // It has no keys, so only its scan can be denied.
        denied({ op: 'deletePrefix', prefix: 'shared:' }),
        denied({ op: 'deletePrefix', prefix: 'shop' }),
        denied({ op: 'deletePrefix', prefix: '', all: true }),
        { request: { op: 'deletePrefix', prefix: 'shop:old:' }, returns: { deleted: 2 } },
      ],
    },
    {
      name: 'one denied key fails a whole atomic batch',
      connect: secure,
      steps: [
        { request: { op: 'get', key: 'shop:{t}' }, returns: { value: null } },
        denied({
          op: 'batch',
          atomic: true,
          operations: ['shop:{t}', 'shared:{t}'].map((key) => ({ op: 'put', key, value: '1' })),
        }),
        { request: { op: 'get', key: 'shop:{t}' }, returns: { value: null } },
      ],
    },
    {
      name: "a callback's new token replaces a dropped one",
      connect: { ...secure, token: tokens.rotated, callback: true },
      steps: [...works('old'), { request: { op: 'setToken', token } }, { dropToken: tokens.rotated }, ...works('new')],
    },
    {
      name: 'a dropped token is refused on an open connection',
      connect: { ...secure, token: tokens.fixed },
      steps: [...works('fixed'), { dropToken: tokens.fixed }, ...refused('UNAUTHENTICATED')],
    },
    {
      name: 'NORIKV_CERTS_DIR selects TLS, and NORIKV_TOKEN_FILE is reread',
      needs: 'variables',
      steps: [
        ...works('old'),
        { writeTokenFile: asSavedOnWindows(token) },
        { dropToken: tokens.inFile },
        ...works('new'),
      ],
    },
  ];
};
