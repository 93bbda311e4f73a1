import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { MurmurError } from '../../src/support/errors.ts';

/** This range is below the ephemeral ports, so the system will not assign the port before the peer binds it. */
const LOWEST = 20_000;
const HIGHEST = 32_000;
const MAX_TRIES = 100;

/** Finds an unused port on the loopback interface. Throws ADDRESS_UNAVAILABLE. */
export async function freePort(): Promise<number> {
  let problem = '';
  for (let tries = 0; tries < MAX_TRIES; tries++) {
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
  const hint = 'check that processes are allowed to listen on this machine';
  throw new MurmurError({ code: 'ADDRESS_UNAVAILABLE', address: '127.0.0.1', problem, hint });
}
