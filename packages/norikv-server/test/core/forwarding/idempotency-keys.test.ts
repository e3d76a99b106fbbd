import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { IdempotencyKeys } from '../../../src/core/forwarding/idempotency-keys.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';

test('a write in flight holds back the floor of its own group only', () => {
  const rng = new Rng(1);
  const keys = new IdempotencyKeys((length) => rng.bytes(length));
  const stuck = keys.assign(asGroupId(1));
  for (const group of [1, 2]) keys.assign(asGroupId(group)).release();
  const [same, other] = [keys.assign(asGroupId(1)), keys.assign(asGroupId(2))];
  expect(same.identity(0)).toMatchObject({ sequence: 3, floor: 1 });
  expect(other.identity(0)).toMatchObject({ sequence: 2, floor: 2 });
  expect(other.identity(0).clientId).not.toBe(same.identity(0).clientId);
  stuck.release();
  expect(same.identity(0).floor).toBe(3);
});
