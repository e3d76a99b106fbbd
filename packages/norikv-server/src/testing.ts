// `norikv-server/testing`: a real cluster inside your test process.
export { startTestCluster, type TestCluster, type TestClusterOptions } from './testing/test-cluster.js';
export { TestClusterError, type TestClusterErrorCode } from './testing/test-cluster-error.js';
