import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { FIRST_PORT } from '../../local/launcher-environment.ts';
import type { Job } from './protocol.ts';

const MAX_PORT = 65_535;

/**
 * Returns a TCP port for each peer, which no other agent takes while this one runs.
 *
 * @param earlier The first port before a restart, at which the other hosts look for these peers.
 */
export async function reservePorts({ shards, port: given }: Job, earlier?: number): Promise<number[]> {
  const ports: number[] = [];
  for (let port = given ?? earlier ?? FIRST_PORT; ports.length < shards.length; port++) {
    if (await reserve(port)) ports.push(port);
    else if (given !== null || port >= MAX_PORT)
      throw new Error(`port ${port} is not available; omit --port to take a free one`);
  }
  return ports;
}

/** A peer may bind its port minutes later, so the UDP port of the same number serves as a lock. Nothing is read from it. */
async function reserve(port: number): Promise<boolean> {
  const lock = createSocket('udp4').unref();
  const server = createServer();
  try {
    await once(lock.bind(port, '127.0.0.1'), 'listening');
    await once(server.listen(port), 'listening');
    return true;
  } catch {
    lock.close();
    return false;
  } finally {
    server.close();
  }
}
