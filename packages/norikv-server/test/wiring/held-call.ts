import { vi } from 'vitest';

/** Holds the next call of a method, before or after it runs, until the returned function is called. */
export const hold = (object, method, when) => {
  const original = object[method];
  let release: () => void;
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const spy = vi.spyOn(object, method).mockImplementation(async function (...args) {
    spy.mockRestore();
    if (when === 'before') await released;
    const result = await original.apply(this, args);
    await released;
    return result;
  });
  return release;
};
