// The pacer against a fluid model of a leader and one peer, in virtual time. Rates are MiB per second.
import { RecordingMeter } from 'nori-observe';
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { WritePacer } from '../../../src/adapters/raft/write-pacer.js';
import { asGroupId, META_GROUP } from '../../../src/domain/cluster/groups.js';
import { silentLogger } from '../../../src/ports/logger.js';

const MIB = 1024 * 1024;
const STEP_MS = 20;
const GROUP = asGroupId(1);

class Model {
  readonly meter = new RecordingMeter();
  readonly pacer: WritePacer;
  /** What clients would write, and what the peer can store. */
  demand = 40;
  capacity = 40;
  debtBytes = 0;
  /** Debt that acknowledgements do not reduce, such as a snapshot that fails again and again. */
  stuckBytes = 0;
  readonly #clock = new VirtualClock();
  #acknowledgedBytes = 0;

  constructor(floorPercent = 25) {
    const options = { clock: this.#clock, meter: this.meter, logger: silentLogger, floorPercent, onCredit: () => {} };
    this.pacer = new WritePacer(options);
  }

  get state() {
    return this.pacer.stateOf('peer');
  }

  /** @returns the admitted write rate of each second */
  run(seconds: number): number[] {
    return Array.from({ length: seconds }, () => {
      let bytes = 0;
      for (let ms = 0; ms < 1000; ms += STEP_MS) bytes += this.#step();
      return bytes / MIB;
    });
  }

  #step(): number {
    const perStep = (MIB * STEP_MS) / 1000;
    let written = 0;
    // Like the proposal queue, request allowances until nothing is left or the pacer holds the write.
    for (let left = Math.round(this.demand * perStep); left > 0;) {
      const bytes = Math.min(left, Math.ceil(this.pacer.allowance(GROUP, 0)));
      if (bytes <= 0) break;
      this.pacer.spend(GROUP, bytes);
      written += bytes;
      left -= bytes;
    }
    const stored = Math.min(this.debtBytes + written, Math.round(this.capacity * perStep));
    this.debtBytes += written - stored;
    this.#acknowledgedBytes += stored;
    this.#clock.advance(STEP_MS);
    if (this.#clock.monotonic() % 500 === 0) {
      const debtBytes = this.debtBytes + this.stuckBytes;
      const peer = { debtBytes, acknowledgedBytes: this.#acknowledgedBytes, groups: [META_GROUP, GROUP] };
      this.pacer.sample(new Map([['peer', peer]]));
    }
    return written;
  }

  /** The peer is down for a while, and returns. */
  outage(seconds: number): number[] {
    const { capacity } = this;
    this.capacity = 0;
    const rates = this.run(seconds);
    this.capacity = capacity;
    return rates;
  }
}

const least = (rates: readonly number[]): number => Math.min(...rates);

test('a peer that keeps up, is down or is frozen costs no throughput', () => {
  const model = new Model();
  expect(least([...model.run(10), ...model.outage(60)])).toBeCloseTo(40);
  expect(model.state).toEqual({ isPaced: false, isAbandoned: false, isStalled: true });
});

test('a peer that was down for 30 s catches up under a saturating load that keeps half its rate', () => {
  const model = new Model();
  model.run(5);
  model.outage(30);
  const rates = model.run(30);
  expect(model.state).toEqual({ isPaced: true, isAbandoned: false, isStalled: false });
  expect(model.meter.value('kv_pacing_peers')).toBe(1);
  expect(model.meter.value('kv_pacing_limit_bytes')).toBeCloseTo(20 * MIB, -4);
  rates.push(...model.run(45));
  expect(model.debtBytes).toBeLessThan(40 * MIB);
  expect(least(rates)).toBeGreaterThanOrEqual(10);
  expect(least(rates.slice(5))).toBeGreaterThan(19);
  model.capacity = 44;
  model.demand = 36;
  model.run(15);
  expect(model.state.isPaced).toBe(false);
  expect(model.meter.value('kv_pacing_limit_bytes')).toBe(0);
});

test('a peer that catches up by itself is not waited for', () => {
  const model = new Model();
  model.demand = 4;
  model.outage(60);
  expect(least(model.run(10))).toBeCloseTo(4);
  expect(model.debtBytes).toBe(0);
});

test.each([2, 20, 200])(
  'a peer that stores %i MiB/s, half the load, sets a steady pace and stays close',
  (capacity) => {
    const model = new Model();
    model.capacity = capacity;
    model.demand = 2 * capacity;
    model.run(40);
    for (let second = 0; second < 60; second++) {
      expect(model.run(1)[0]! / capacity).toBeCloseTo(1, 1);
      expect(model.debtBytes).toBeLessThan(capacity * MIB);
    }
    expect(model.state.isAbandoned).toBe(false);
  },
);

test('only groups with a replica on the peer wait, and never the meta group', () => {
  const model = new Model();
  model.capacity = 20;
  model.run(10);
  model.pacer.spend(GROUP, 8 * MIB);
  expect(model.pacer.allowance(GROUP, 0)).toBeLessThan(0);
  expect(model.pacer.allowance(asGroupId(GROUP + 1), 0)).toBe(Number.POSITIVE_INFINITY);
  expect(model.pacer.allowance(META_GROUP, 0)).toBe(Number.POSITIVE_INFINITY);
});

test('pacing ends within 3 s when the paced peer freezes', () => {
  const model = new Model();
  model.capacity = 20;
  model.run(10);
  expect(model.state.isPaced).toBe(true);
  expect(least(model.outage(10).slice(3))).toBeCloseTo(40);
});

test.each([25, 60])('a hopeless peer holds writes at the floor of %i percent, then stops setting the pace', (floor) => {
  const model = new Model(floor);
  model.run(10);
  model.capacity = 2;
  expect(least(model.run(23)) / 40).toBeCloseTo(floor / 100, 1);
  expect(model.state).toEqual({ isPaced: false, isAbandoned: true, isStalled: false });
  expect(model.meter.value('kv_pacing_abandoned_peers')).toBe(1);
  expect(least(model.run(300))).toBeCloseTo(40);
  expect(model.state.isAbandoned).toBe(true);
});

test('an abandoned peer that has become faster is paced again and recovers', () => {
  const model = new Model();
  model.capacity = 2;
  model.run(30);
  expect(model.state.isAbandoned).toBe(true);
  model.capacity = 40;
  model.run(150);
  expect(model.state.isAbandoned).toBe(false);
  expect(model.debtBytes).toBeLessThan(40 * MIB);
});

test('a debt that acknowledgements do not reduce slows writes only briefly, and ever more rarely', () => {
  const model = new Model();
  model.run(10);
  model.stuckBytes = 500 * MIB;
  model.run(600);
  expect(model.state.isAbandoned).toBe(true);
  expect(model.run(600).filter((rate) => rate < 39).length).toBeLessThan(30);
});

test('the floor follows a load that begins after the peer has returned', () => {
  const model = new Model();
  model.debtBytes = 4000 * MIB;
  model.capacity = 1;
  model.demand = 0;
  model.run(20);
  model.demand = 40;
  expect(least(model.run(30))).toBeGreaterThan(9);
});

test('a floor of 100 percent disables pacing but still reports a hopeless peer', () => {
  const model = new Model(100);
  model.capacity = 2;
  expect(least(model.run(30))).toBeCloseTo(40);
  expect(model.state).toEqual({ isPaced: false, isAbandoned: true, isStalled: false });
});

test('an exempt peer slows no write, but is abandoned if it keeps falling behind', () => {
  const model = new Model();
  model.pacer.exempt(['peer']);
  model.capacity = 20;
  expect(Math.min(...model.run(25))).toBeCloseTo(40);
  expect(model.state).toMatchObject({ isPaced: false, isAbandoned: true });
  model.pacer.exempt([]);
  expect(Math.min(...model.run(40))).toBeLessThan(20);
});

test.each([
  [25, 20, 20],
  [25, 0, 10],
  [25, Number.NaN, 40],
  [100, 1, 40],
])('at a floor of %s percent, a requested limit of %s admits %s until it expires', (floor, limit, rate) => {
  const model = new Model(floor);
  model.run(10);
  for (let second = 0; second < 10; second++) {
    model.pacer.requestLimit('peer', limit * MIB);
    model.run(1);
  }
  const rates = model.run(5).map(Math.round);
  expect([rates[0], rates[4]]).toEqual([rate, 40]);
});
