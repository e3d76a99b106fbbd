// A minimal substitute for Electron's `app`, so that the example also runs in plain Node.
const { EventEmitter } = require('node:events');
const { join } = require('node:path');

class App extends EventEmitter {
  whenReady() {
    return new Promise((resolve) => setImmediate(resolve));
  }

  getPath(name) {
    return join(process.env.APP_DATA ?? join(process.cwd(), 'data'), name);
  }

  /** Exits, unless a `before-quit` listener prevents it. */
  quit() {
    let isPrevented = false;
    this.emit('before-quit', { preventDefault: () => (isPrevented = true) });
    if (!isPrevented) process.exit(0);
  }
}

exports.app = process.versions.electron === undefined ? new App() : require('electron').app;
