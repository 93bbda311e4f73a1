import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { MurmurError } from '../../src/support/errors.ts';

/** Below those that systems give out by themselves: what is free here stays so until a peer has started and takes it. */
const [LOWEST, HIGHEST] = [20_000, 32_000];
const MOST_TRIES = 100;

/** A port of this machine's loopback that nobody listens on. Throws ADDRESS_UNAVAILABLE. */
export async function freePort(): Promise<number> {
  let problem = '';
  for (let tries = 0; tries < MOST_TRIES; tries++) {
    const port = randomInt(LOWEST, HIGHEST);
    const server = createServer();
    try {
      server.listen(port, '127.0.0.1');
      await once(server, 'listening');
      return port;
    } catch (error) {
      problem = (error as Error).message;
    } finally {
      server.close();
    }
  }
  const hint = 'check that processes may listen on this machine';
  throw new MurmurError({ code: 'ADDRESS_UNAVAILABLE', address: '127.0.0.1', problem, hint });
}
