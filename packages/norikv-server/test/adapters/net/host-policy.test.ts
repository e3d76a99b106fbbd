import { expect, test } from 'vitest';
import { HostPolicy } from '../../../src/adapters/net/host-policy.js';

const accepts = (policy: HostPolicy, host: string | undefined, origin?: string) =>
  policy.refuse(host, origin) === undefined;

test('accepts loopback names, the bound address and configured names, with any port and in any case', () => {
  const policy = new HostPolicy('10.1.2.3', ['kv.example']);
  for (const host of ['localhost', 'LocalHost:8080', '127.0.0.1:1', '[::1]:8080', '10.1.2.3:8080', 'KV.example']) {
    expect(accepts(policy, host)).toBe(true);
  }
  for (const host of ['evil.test', 'localhost.evil.test', '10.1.2.4', '[::2]', '', '[', 'kv.example.evil.test']) {
    expect(accepts(policy, host)).toBe(false);
  }
});

test('normalizes both configured and requested names', () => {
  const policy = new HostPolicy('fe80::1', ['KV.Example.', '[2001:DB8::0:7]']);
  for (const host of [
    'kv.example',
    'kv.example.',
    'KV.EXAMPLE.:8080',
    '[0:0:0:0:0:0:0:1]:80',
    '[2001:db8::7]',
    'localhost.',
  ]) {
    expect(accepts(policy, host)).toBe(true);
  }
  for (const host of ['.', 'kv.example..', 'kv.example:80:80', '[2001:db8::7', '[localhost]x']) {
    expect(accepts(policy, host)).toBe(false);
  }
});

test('a node that listens everywhere accepts any address, but no unknown name', () => {
  const policy = new HostPolicy('0.0.0.0', []);
  expect(accepts(policy, '192.168.1.9:8080')).toBe(true);
  expect(accepts(policy, '[fe80::1]:8080')).toBe(true);
  expect(accepts(policy, 'evil.test')).toBe(false);
});

test('an origin must be the host itself', () => {
  const policy = new HostPolicy('127.0.0.1', []);
  expect(accepts(policy, 'localhost:8080', 'http://localhost:8080')).toBe(true);
  expect(accepts(policy, 'localhost:8080', 'https://localhost:8080')).toBe(true);
  expect(accepts(policy, 'localhost:443', 'https://localhost')).toBe(true);
  expect(accepts(policy, 'localhost', 'http://localhost:80')).toBe(true);
  expect(accepts(policy, 'LocalHost.:8080', 'http://localhost:8080')).toBe(true);
  expect(accepts(policy, '[::1]:8080', 'http://[::1]:8080')).toBe(true);
  expect(accepts(policy, 'localhost:443', 'http://localhost')).toBe(false);
  for (const origin of ['http://localhost:9090', 'ftp://localhost:8080', 'http://evil.test', 'null', '']) {
    expect(accepts(policy, 'localhost:8080', origin)).toBe(false);
  }
});

test('programs may use any name; browsers, which send an origin, may not', () => {
  const policy = new HostPolicy('127.0.0.1', []);
  expect(policy.refuseBrowser('node-1.cluster.internal:7447', undefined)).toBeUndefined();
  expect(policy.refuseBrowser('evil.test', 'http://evil.test')).toContain('allowed-hosts');
});

test('accepts HTTP/1.0 health checks without Host, but not with an Origin', () => {
  const policy = new HostPolicy('127.0.0.1', []);
  expect(accepts(policy, undefined)).toBe(true);
  expect(accepts(policy, undefined, 'http://evil.test')).toBe(false);
});

test("a request without an origin must not come from another origin's page, unless that is allowed", () => {
  const policy = new HostPolicy('127.0.0.1', [], ['https://app.example']);
  const passes = (site?: string, more = {}) =>
    policy.refuseOtherSite({ 'sec-fetch-site': site, ...more }) === undefined;
  expect([undefined, 'none', 'same-origin', 'same-site', 'cross-site'].filter((site) => !passes(site))).toEqual([
    'same-site',
    'cross-site',
  ]);
  expect(passes('none', { 'sec-purpose': 'prefetch' })).toBe(false);
  expect(passes('cross-site', { referer: 'https://app.example/page' })).toBe(true);
  for (const referer of ['https://app.example.other.example/', 'https://other.example/https://app.example', '/']) {
    expect(passes('cross-site', { referer })).toBe(false);
  }
});
