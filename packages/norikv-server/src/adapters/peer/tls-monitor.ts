// Reports on the TLS of peer connections: why it fails and how to fix it, and which connections still use plaintext.
import type { Clock } from 'nori-io';
import type { Meter } from 'nori-observe';
import type { PeerEvent, TlsProblem } from 'nori-raft/tcp-transport';
import type { Logger } from '../../ports/logger.js';
import { EpisodeFilter } from './episode-filter.js';
import { MIGRATE } from './peer-security.js';

const SAME_CA = 'On each node, ca.crt must contain the CA of every tls.crt. Compare them with `norikv cert show`';
const RENEW = 'Renew it with `norikv cert node`, or correct the clocks';
const RENAME =
  'Create it with `norikv cert node` and the exact node ID, unless that address now belongs to another node';
const REISSUE = 'Peers need TLS 1.3, and certificates for both serverAuth and clientAuth as `norikv cert node` creates';

/** The message if this node found the problem, and the one if the peer reported it. */
const MESSAGES: Readonly<Record<TlsProblem, readonly [found: string, reported?: string]>> = {
  plaintext: [
    `Refused a plaintext peer connection, because this node has --tls require. ${MIGRATE}`,
    `A peer requires TLS, but this node dials in plaintext. Start this node with --certs-dir. ${MIGRATE}`,
  ],
  'no-tls': [`A peer connection failed, because one node dials with TLS and the other has --tls off. ${MIGRATE}`],
  closed: ['A peer closed the connection during the TLS handshake. Check whether it is down or overloaded'],
  untrusted: [
    `A peer's certificate is not from a CA that this node trusts. ${SAME_CA}`,
    `A peer does not trust the CA of this node's certificate. ${SAME_CA}`,
  ],
  expired: [
    `A peer's certificate has expired or is not valid yet. ${RENEW}`,
    `A peer finds that this node's certificate has expired or is not valid yet. ${RENEW}`,
  ],
  misnamed: [
    `A peer's certificate does not name its node ID. ${RENAME}`,
    `This node's certificate does not name the node ID that a peer expects. ${RENAME}`,
  ],
  invalid: [`The TLS handshake with a peer failed. ${REISSUE}`, `A peer rejects this node's certificate. ${REISSUE}`],
};

/** Problems whose detail identifies the certificate, in the same words for both directions. */
const OF_CERTIFICATE: ReadonlySet<TlsProblem> = new Set(['untrusted', 'expired', 'misnamed']);

/** Returns a listener that logs each problem once per peer or certificate. Text from a peer goes only into fields. */
export const logTlsProblems = (clock: Clock, logger: Logger): ((event: PeerEvent) => void) => {
  const episodes = new EpisodeFilter(clock);
  return (event) => {
    if ((event.type !== 'refused' && event.type !== 'dial-failed') || event.tlsProblem === undefined) return;
    const { peer, tlsProblem: reason, detail } = event;
    const { by = 'us', address = undefined } = event.type === 'refused' ? event : {};
    const [found, reported = found] = MESSAGES[reason];
    // An incoming connection has no peer ID yet, and its port differs each time.
    const subject = OF_CERTIFICATE.has(reason) ? detail : (peer ?? address?.split(' ')[0]);
    if (!episodes.begins(`${by} ${reason} ${subject}`)) return;
    logger.warn({ peer, address, reason, detail }, by === 'us' ? found : reported);
  };
};

/** Returns a listener that keeps the metrics of peer connections. */
export const measureTls = (meter: Meter): ((event: PeerEvent) => void) => {
  const connections = (transport: 'tls' | 'plaintext') => {
    const gauge = meter.gauge('peer_connections', { transport }, { help: 'Open peer connections, in and out.' });
    gauge.set(0);
    return { gauge, open: new Set<string>() };
  };
  const tls = connections('tls');
  const plaintext = connections('plaintext');
  const failures = (result: string) =>
    meter.counter('peer_tls_failures_total', { result }, { help: 'Peer connections that failed in TLS, by cause.' });
  for (const problem of Object.keys(MESSAGES)) failures(problem);
  return (event) => {
    if (event.type === 'refused' || event.type === 'dial-failed') {
      if (event.tlsProblem !== undefined) failures(event.tlsProblem).inc();
    } else if (event.type !== 'dropped') {
      const key = `${event.direction} ${event.lane} ${event.peer}`;
      for (const { open } of [tls, plaintext]) open.delete(key);
      if (event.type === 'connected') (event.encrypted ? tls : plaintext).open.add(key);
      for (const { gauge, open } of [tls, plaintext]) gauge.set(open.size);
    }
  };
};
