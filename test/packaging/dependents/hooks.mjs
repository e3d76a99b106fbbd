// Preloaded into each program. Gives every package the store under test, and aegir's chai without the rest of aegir.
import { registerHooks } from 'node:module';

const local = (file) => new URL(file, import.meta.url).href;
const REPLACED = { level: local('store.mjs'), 'classic-level': local('store.mjs'), 'aegir/chai': local('chai.mjs') };

registerHooks({
  resolve: (name, context, next) =>
    Object.hasOwn(REPLACED, name) && context.parentURL !== REPLACED.level
      ? { url: REPLACED[name], shortCircuit: true }
      : next(name, context),
});
