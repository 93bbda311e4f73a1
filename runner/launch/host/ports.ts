import { reservePort } from '../../local/free-port.ts';
import { FIRST_PORT } from '../../local/launcher-environment.ts';

const MAX_PORT = 65_535;

/**
 * Returns a TCP port for each peer, which no other agent or task takes while this one runs.
 *
 * @param given The first port, if the user has chosen one.
 * @param earlier The first port before a restart, at which the other hosts look for these peers.
 */
export async function reservePorts(count: number, given: number | null, earlier?: number): Promise<number[]> {
  const ports: number[] = [];
  for (let port = given ?? earlier ?? FIRST_PORT; ports.length < count; port++) {
    if (await reservePort(port)) ports.push(port);
    else if (given !== null || port >= MAX_PORT)
      throw new Error(`port ${port} is not available; omit --port to take a free one`);
  }
  return ports;
}
