import { deflateSync } from 'node:zlib';
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { until } from 'nori-testkit';
import { expect, test } from 'vitest';
import { Ballast } from '../../../src/adapters/storage/ballast.js';

test('the ballast is written from one buffer, in distinct and incompressible chunks', async () => {
  const fs = new MemoryFileSystem({ capacityBytes: 2 ** 30 });
  await fs.mkdir('/data');
  const buffers = new Set();
  const heads = [];
  const open = fs.open.bind(fs);
  fs.open = async (...args) => {
    const file = await open(...args);
    const write = file.write.bind(file);
    file.write = ([chunk], at) => {
      buffers.add(chunk.buffer);
      heads.push(chunk.slice(0, 1000));
      return write([chunk], at);
    };
    return file;
  };
  const clock = { ...systemClock, setTimer: (_, run) => systemClock.setTimer(0, run) };
  const bytes = 2 * 2 ** 20 + 1001;
  const ballast = await Ballast.open({ path: '/data/ballast', bytes, fs, clock });
  await until(() => ballast.bytes > 0);
  await ballast.close();
  expect((await fs.stat('/data/ballast')).sizeBytes).toBe(bytes);
  expect(buffers.size).toBe(1);
  expect(deflateSync(Buffer.concat(heads)).length).toBeGreaterThanOrEqual(3000);
});
