/**
 * On SIGUSR1, Node opens its debugger, through which any user of the machine can run code. Batch systems send that
 * signal before a time limit. After this import, it ends the process like any other signal without a handler. Every
 * process of this package must import this file, but no library module, because a user's process is not ours to change.
 */
import inspector from 'node:inspector';

if (process.platform !== 'win32') {
  // Removing the last listener restores the system's default action, not Node's.
  const listener = () => {};
  process.on('SIGUSR1', listener).off('SIGUSR1', listener);
  // Editors attach their debuggers through NODE_OPTIONS.
  const isRequested = /--inspect|--require/.test([...process.execArgv, process.env['NODE_OPTIONS']].join(' '));
  // The signal has arrived while Node was starting.
  if (inspector.url() !== undefined && !isRequested) process.kill(process.pid, 'SIGUSR1');
}
