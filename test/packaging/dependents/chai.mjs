import * as chai from 'chai';
import chaiAsPromised from 'chai-as-promised';

chai.use(chaiAsPromised);
// The suite calls these properties.
for (const name of ['true', 'false', 'ok']) {
  const { get } = Object.getOwnPropertyDescriptor(chai.Assertion.prototype, name);
  chai.Assertion.addChainableMethod(name, () => {}, get);
}
export const { expect } = chai;
