import { expect, test } from 'vitest';
import { formatAddress, isLoopback, parseAddress } from '../../src/config/address.js';

test('addresses round-trip', () => {
  for (const text of ['127.0.0.1:7447', '[::1]:0', '[fe80::1%eth0]:1', 'localhost:65535', 'a-b.example.org:80']) {
    const address = parseAddress(text);
    expect(address, text).toBeDefined();
    expect(formatAddress(address!)).toBe(text);
  }
});

test('IPv6 addresses are canonicalized', () => {
  for (const [text, short] of [
    ['[0:0:0:0:0:0:0:1]:1', '[::1]:1'],
    ['[FD00:0:0::02]:1', '[fd00::2]:1'],
    ['[::ffff:127.0.0.1]:1', '[::ffff:127.0.0.1]:1'],
    ['[FE80:0::1%eth0]:1', '[fe80::1%eth0]:1'],
  ] as const) {
    expect(formatAddress(parseAddress(text)!)).toBe(short);
  }
});

test('rejects invalid addresses', () => {
  for (const text of [
    '',
    ':1',
    'a',
    'a:',
    'a:b',
    'a:65536',
    'a:-1',
    '[]:1',
    '[a]:1',
    '1.2.3:4',
    '01.2.3.4:5',
    'a b:1',
    '-a:1',
    'a..b:1',
    'a:123456',
  ]) {
    expect(parseAddress(text), text).toBeUndefined();
  }
});

test('recognizes loopback hosts', () => {
  for (const host of ['127.0.0.1', '127.9.9.9', '::1', 'localhost', 'LOCALHOST', '::ffff:127.0.0.1']) {
    expect(isLoopback(host), host).toBe(true);
  }
  for (const host of ['0.0.0.0', '::', '10.0.0.1', '127.0.0.1.example', '::ffff:10.0.0.1', 'localhost.example']) {
    expect(isLoopback(host), host).toBe(false);
  }
});
