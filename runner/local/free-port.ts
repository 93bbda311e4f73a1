import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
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

/** The ports that this process has locked. */
const locked = new Set<number>();

/**
 * Returns whether a TCP port is free, and keeps other processes from reserving it until this one exits. A peer may bind its
 * port minutes later, so the UDP port of the same number serves as a lock. Nothing is read from it.
 */
export async function reservePort(port: number): Promise<boolean> {
  const lock = createSocket('udp4').unref();
  const server = createServer();
  try {
    await once(lock.bind(locked.has(port) ? 0 : port, '127.0.0.1'), 'listening');
    await once(server.listen(port), 'listening');
    locked.add(port);
    return true;
  } catch {
    lock.close();
    return false;
  } finally {
    server.close();
  }
}
