// Keeps unauthenticated traffic on loopback, unless the owner accepts the risk.
import { checkOptions } from '../check-options.js';
import { RaftError } from '../errors.js';
import { type Net, systemNet } from './net.js';
import { parsePeerAddress } from './peer-address.js';

/** The options that `TcpTransport` and `RaftNode` share. */
interface Security {
  readonly tls?:
    | { readonly ca: unknown; readonly cert: unknown; readonly key: unknown; readonly mode?: string }
    | undefined;
  readonly insecure?: boolean | undefined;
  readonly net?: Net | undefined;
}

export const TLS_NAMES = ['ca', 'cert', 'key', 'checkNodeName', 'nameOf', 'mode'];

/** Other names than `localhost` may resolve to anything. */
const LOOPBACK = /^(localhost|::1|0:0:0:0:0:0:0:1|(::ffff:)?127(\.(25[0-5]|2[0-4]\d|1?\d?\d)){3})$/i;

/** @throws RaftError RAFT_INVALID_OPTION */
export function checkSecurity(options: Security): void {
  const { tls, insecure = false } = options;
  if (typeof insecure !== 'boolean') throw new RaftError('RAFT_INVALID_OPTION', 'insecure must be true or false.');
  if (!('tls' in options)) return;
  if (typeof tls === 'object') checkOptions('tls', tls, TLS_NAMES);
  if (tls?.ca && tls.cert && tls.key) return;
  throw new RaftError('RAFT_INVALID_OPTION', 'tls needs ca, cert and key, each as PEM. To use plaintext, omit it.');
}

/** Whether a node may listen on `address`, or dial it. A simulated `net` has no network to be exposed to. */
export function mayUse({ tls, insecure, net = systemNet }: Security, address: string): boolean {
  const isSafe = tls === undefined ? net !== systemNet : (tls.mode ?? 'require') === 'require';
  return isSafe || insecure === true || LOOPBACK.test(parsePeerAddress(address).host);
}

/** @throws RaftError RAFT_INVALID_OPTION unless {@link mayUse} */
export function checkExposure(security: Security, address: string): void {
  if (mayUse(security, address)) return;
  throw new RaftError(
    'RAFT_INVALID_OPTION',
    `${address} is beyond loopback, where anyone who can reach the port could read and change the data. Pass ` +
      "tls: { ca, cert, key } with the mode 'require', or accept the risk with insecure: true.",
  );
}
