// Preloaded into a node. On SIGUSR2, it starts the fault that the file `BENCH_FAULT_FILE` describes:
// `{ syncMs }` delays the syncs of the main thread, which writes the log; `{ port, how }` cuts a port off.
'use strict';
const fs = require('node:fs');
const net = require('node:net');

let fault = {};
/** The ports of the outgoing connections. */
const ports = new Map();
const writtenThrough = new Set();

const cut = (socket) => {
  if (ports.get(socket) !== fault.port) return;
  if (fault.how === 'refused') socket.destroy();
  else socket.write = () => true;
};

process.on('SIGUSR2', () => {
  fault = JSON.parse(fs.readFileSync(process.env.BENCH_FAULT_FILE, 'utf8'));
  for (const socket of ports.keys()) cut(socket);
});

const { connect } = net.Socket.prototype;
net.Socket.prototype.connect = function (...args) {
  ports.set(this, Number(args.flat()[0].port));
  this.once('close', () => ports.delete(this)).prependOnceListener('connect', () => cut(this));
  return connect.apply(this, args);
};

const { open } = fs;
fs.open = (path, flags, ...rest) => {
  const done = rest.pop();
  open(path, flags, ...rest, (error, fd) => {
    if (flags & fs.constants.O_DSYNC) writtenThrough.add(fd);
    else writtenThrough.delete(fd);
    done(error, fd);
  });
};

for (const name of ['write', 'writev', 'fdatasync']) {
  const call = fs[name];
  fs[name] = (fd, ...rest) => {
    if (fault.syncMs && (name === 'fdatasync' || writtenThrough.has(fd))) setTimeout(call, fault.syncMs, fd, ...rest);
    else call(fd, ...rest);
  };
}
require('node:module').syncBuiltinESMExports();
