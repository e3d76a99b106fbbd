// Type checks that work across realms (node:vm, jest with jsdom, iframes), where `instanceof` fails. They avoid
// node:util so that the core runs on any platform.

const kindOf = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(Uint8Array.prototype), Symbol.toStringTag)!.get!;

export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array || kindOf.call(value) === 'Uint8Array';

export const isPromise = <T>(value: T | Promise<T>): value is Promise<T> =>
  value instanceof Promise || typeof (value as { readonly then?: unknown }).then === 'function';
