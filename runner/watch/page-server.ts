import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Clock } from '../../src/support/clock.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { FollowedRun } from './followed-run.ts';
import { CONTENT_PATH, liveContent, liveFigures, livePage } from './live-page.ts';

/** For this machine alone: a run is nobody else's business. */
const HOST = '127.0.0.1';

/** Plots are drawn anew no sooner: watching is to cost next to nothing. */
const FIGURES_LAST_MS = 10_000;

/** Serves the live page of a run, and returns where. Throws CONFIG_INVALID where the port is not to be had. */
export async function servePage(run: FollowedRun, clock: Clock, port: number): Promise<string> {
  let [figures, drawnAtMs] = ['', Number.NEGATIVE_INFINITY];
  const content = () => {
    if (clock.nowMs() - drawnAtMs >= FIGURES_LAST_MS) [figures, drawnAtMs] = [liveFigures(run), clock.nowMs()];
    return liveContent(run, figures);
  };
  const server = createServer(({ url }, response) => {
    const path = url?.split('?')[0];
    if (path !== '/' && path !== CONTENT_PATH) {
      response.writeHead(404).end();
      return;
    }
    response.setHeader('content-type', 'text/html; charset=utf-8');
    response.end(path === '/' ? livePage(run) : content());
  });
  try {
    await once(server.listen(port, HOST), 'listening');
  } catch (error) {
    const problem = `port ${port} is not to be had (${(error as NodeJS.ErrnoException).code})`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--port', problem, hint: 'choose another one' });
  }
  return `http://${HOST}:${(server.address() as AddressInfo).port}`;
}
