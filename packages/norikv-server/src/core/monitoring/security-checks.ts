// The health checks of a node with TLS.
import type { Condition } from './condition.js';
import type { SecurityHealth } from './health-input.js';

const DAY_MS = 86_400_000;

/** How long before its expiry a certificate is reported. Automatic issuers renew earlier, with a third left. */
export const expiryNoticeMs = (lifetimeMs: number): number => Math.min(30 * DAY_MS, lifetimeMs / 4);

const inDays = (leftMs: number): string => {
  const days = Math.floor(leftMs / DAY_MS);
  return days === 0 ? 'in less than a day' : `in ${days} ${days === 1 ? 'day' : 'days'}`;
};

const expiry = (subject: 'node' | 'ca', leftMs: number | undefined, lifetimeMs = Infinity): Condition[] => {
  if (leftMs === undefined || leftMs > expiryNoticeMs(lifetimeMs)) return [];
  const what = subject === 'node' ? 'The certificate of this node' : 'The CA certificate of this node';
  return [
    {
      code: 'CERTIFICATE_EXPIRES',
      subject,
      isCritical: leftMs < 0,
      message: leftMs < 0 ? `${what} has expired. New TLS connections fail.` : `${what} expires ${inDays(leftMs)}.`,
      advice:
        subject === 'node'
          ? 'Renew it with `norikv cert node` or at your CA, and copy it into certs-dir. No restart is needed.'
          : 'Rotate the CA: add a new one to ca.crt on all nodes and clients, then renew every certificate with it.',
    },
  ];
};

const reloadFailed = (failure: string): Condition => ({
  code: 'RELOAD_FAILED',
  subject: failure,
  isCritical: false,
  message: `This node still uses its previous credentials: ${failure}.`,
  advice: 'Correct the file in certs-dir. Until then, the node cannot be restarted.',
});

const lacksHost = (host: string): Condition => ({
  code: 'CERTIFICATE_LACKS_HOST',
  subject: host,
  isCritical: false,
  message: `The certificate of this node does not cover the advertised host ${host}, so clients that dial it fail.`,
  advice:
    'Add the host with `norikv cert node ID HOST...`, or set rpc-advertise and http-advertise to a name in the ' +
    'certificate.',
});

/** The message is the same on all nodes, so that a cluster-wide list shows it once. */
const modesDiffer = ({ modes }: SecurityHealth): Condition[] => {
  const nodesByModes = new Map<string, string[]>();
  for (const nodeId of [...modes.keys()].sort()) {
    const { tls, auth } = modes.get(nodeId)!;
    const text = `tls=${tls} auth=${auth}`;
    nodesByModes.set(text, [...(nodesByModes.get(text) ?? []), nodeId]);
  }
  if (nodesByModes.size < 2) return [];
  const groups = [...nodesByModes].map(([text, nodeIds]) => `${text} on ${nodeIds.join(', ')}`);
  return [
    {
      code: 'SECURITY_MODES_DIFFER',
      subject: '',
      isCritical: false,
      message: `The nodes have different security settings: ${groups.join('; ')}.`,
      advice: 'Finish the rolling restart. Any node can serve any key, so the weakest settings apply to all data.',
    },
  ];
};

export const securityConditions = (security: SecurityHealth): Condition[] => [
  ...expiry('node', security.certificateLeftMs, security.certificateLifetimeMs),
  ...expiry('ca', security.caLeftMs, security.caLifetimeMs),
  ...security.reloadFailures.map(reloadFailed),
  ...security.uncoveredHosts.map(lacksHost),
  ...modesDiffer(security),
];
