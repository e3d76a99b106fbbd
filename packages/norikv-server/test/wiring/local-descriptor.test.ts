import { X509Certificate } from 'node:crypto';
import { expect, test } from 'vitest';
import { createCa, issueCertificate } from '../../src/adapters/pki/certificates.js';
import { advertisedAddresses } from '../../src/wiring/local-descriptor.js';

const ca = await createCa();

test.each([
  ['the name', ['db1.internal'], 'db1.internal'],
  ['the name and the IP address', ['db1.internal', '10.0.0.1'], '10.0.0.1'],
  ['the IP address', ['10.0.0.1'], '10.0.0.1'],
  ['nothing', undefined, '10.0.0.1'],
])(
  'a node that listens on a name advertises a host that works with a certificate for %s',
  async (_, hosts, expected) => {
    const tls = hosts && (await issueCertificate(ca, { nodeId: 'db1', hosts }));
    const [rpcAddr, httpAddr, peerAddr] = [0, 8080, 0].map((port) => ({ host: 'db1.internal', port }));
    const options = {
      ...{ config: { rpcAddr, httpAddr, peerAddr }, credentials: tls && { current: { tls } } },
      ...{ rpcAddress: '10.0.0.1:7450', httpAddress: '10.0.0.1:8080' },
    };
    expect(advertisedAddresses(options, '10.0.0.1:7449')).toMatchObject({
      http: `${expected}:8080`,
      stores: [{ client: `${expected}:7450` }],
    });
  },
);

test('a certificate covers an IPv6 address that is given in the dotted form', async () => {
  const { cert } = await issueCertificate(ca, { nodeId: 'db1', hosts: ['::ffff:10.0.0.1'] });
  expect(new X509Certificate(cert).checkIP('::ffff:10.0.0.1')).toBeDefined();
});
