// Sends a process's connections through fault proxies. Workers advertise the ports on which they listen, and TLS hides
// who has dialled, so each sender is redirected to proxies of its own.
'use strict';
const net = require('node:net');

/** Dials `routes[port]` in place of each port that it names. Returns the function that ends this. */
exports.redirect = (routes) => {
  const realConnect = net.Socket.prototype.connect;
  net.Socket.prototype.connect = function connect(...given) {
    const [options, ...rest] = Array.isArray(given[0]) ? given[0] : given;
    const port = routes[options?.port];
    return port === undefined ? realConnect.apply(this, given) : realConnect.call(this, { ...options, port }, ...rest);
  };
  return () => {
    net.Socket.prototype.connect = realConnect;
  };
};
