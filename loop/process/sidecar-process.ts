/**
 * The child process that serves a user's own training loop. It answers one request per line of standard input, and
 * leaves the swarm when that stream closes, which it also does if the parent dies. See README.md.
 */
import '../../src/system/no-debugger.ts';
import { enableCodeCache } from '../../src/system/code-cache.ts';
import { useStartupFlags } from './garbage-collection.ts';
import { proxyToSimulator, SIMULATOR_VARIABLE } from './simulator-proxy.ts';

// Terminals and Slurm signal all processes of a job. The loop may want to handle the signal and finish first.
for (const signal of ['SIGINT', 'SIGHUP', 'SIGTERM', 'SIGUSR1', 'SIGUSR2'] as const) process.on(signal, () => {});
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});

const simulator = process.env[SIMULATOR_VARIABLE];
if (simulator) proxyToSimulator(simulator);
else {
  useStartupFlags();
  enableCodeCache('sidecar');
  await import('./serve-client.ts');
}
