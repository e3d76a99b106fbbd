import { KeyStreamRecorder } from 'nori-io/memory';
import { expect, onTestFinished } from 'vitest';

/** Fails the running test if the disks that it wraps encrypt two bytes at one salt and offset, or encrypt nothing. */
export const watchKeyStreams = (): KeyStreamRecorder => {
  const recorder = new KeyStreamRecorder();
  onTestFinished(() => {
    expect(recorder.violations).toEqual([]);
    expect(recorder.bytes).toBeGreaterThan(0);
  });
  return recorder;
};
