import { connect } from 'node:net';
import { createInterface } from 'node:readline';

/** Holds the socket at which a simulator hosts this script's sidecar. */
export const SIMULATOR_VARIABLE = 'MURMUR_SIMULATOR';
/** Names the strategy of a simulation in which no sidecar serves the script. */
export const STRATEGY_VARIABLE = 'MURMUR_STRATEGY';

/**
 * Makes this process pass its client's requests to a simulator, after a line with the client's process ID. The
 * simulator sends back the lines of both standard output and standard error.
 */
export function proxyToSimulator(path: string): void {
  const socket = connect(path);
  socket.write(`${process.ppid}\n`);
  process.stdin.pipe(socket);
  createInterface({ input: socket })
    .on('line', (line) => (line.startsWith('{') ? process.stdout : process.stderr).write(`${line}\n`))
    .on('error', ({ message }) => process.stderr.write(`warning: the simulator is out of reach (${message})\n`));
  socket.on('close', () => process.stdin.destroy());
}
