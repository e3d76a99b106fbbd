import { onTestFinished, vi } from 'vitest';

/** Changes `process.platform` until the test ends. Also restores the test's mocks then. */
export function pretendPlatform(value: NodeJS.Platform): void {
  const real = Object.getOwnPropertyDescriptor(process, 'platform')!;
  Object.defineProperty(process, 'platform', { value });
  onTestFinished(() => {
    Object.defineProperty(process, 'platform', real);
    vi.restoreAllMocks();
  });
}

export const systemError = (code: string): Error => Object.assign(new Error(code), { code });
