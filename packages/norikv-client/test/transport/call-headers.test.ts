import { expect, test } from 'vitest';
import { CallHeaders } from '../../src/transport/call-headers.js';

test('behaves like the standard Headers in the calls that Connect makes', () => {
  const use = (Class: typeof CallHeaders) => {
    const headers = new Class(new Class({ 'Content-Type': 'application/grpc', Gone: '1' }));
    headers.append('Grpc-Message', 'one');
    headers.append('grpc-message', 'two');
    headers.set('TE', 'old');
    headers.set('te', '');
    headers.delete('GONE');
    const visited: string[][] = [];
    headers.forEach((value, name) => void visited.push([name, value]));
    const read = ['content-type', 'GRPC-MESSAGE', 'Te', 'gone'].map((name) => [headers.has(name), headers.get(name)]);
    return { visited, read, pairs: [...headers], empty: [...new Class()] };
  };
  expect(use(CallHeaders)).toEqual(use(Headers as never));
});
