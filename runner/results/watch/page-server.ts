import type { AddressInfo } from 'node:net';
import type { Clock } from '../../../src/system/clock.ts';
import { drawToken } from '../../keys/metrics-token.ts';
import { LOOPBACK, serveHttp } from '../http-server.ts';
import type { FollowedRun } from './followed-run.ts';
import { CONTENT_PATH, liveContent, liveFigures, livePage } from './live-page.ts';

/** How long rendered plots are cached, so that watching takes little CPU time from training. */
const FIGURE_CACHE_MS = 10_000;

/** Serves the live page of a run and returns its URL, which has a new token. Throws CONFIG_INVALID if the port is unavailable. */
export async function servePage(run: FollowedRun, clock: Clock, port: number): Promise<string> {
  let figures = Promise.resolve('');
  let drawnAtMs = Number.NEGATIVE_INFINITY;
  const content = async () => {
    if (clock.nowMs() - drawnAtMs >= FIGURE_CACHE_MS) {
      figures = liveFigures(run);
      drawnAtMs = clock.nowMs();
    }
    return liveContent(run, await figures);
  };
  const token = drawToken();
  const server = await serveHttp({ host: LOOPBACK, port, field: '--port', token }, async ({ url }, response) => {
    const path = url?.split('?')[0];
    if (path !== '/' && path !== CONTENT_PATH) {
      response.writeHead(404).end();
      return;
    }
    response.setHeader('content-type', 'text/html; charset=utf-8');
    response.end(path === '/' ? livePage(run) : await content());
  });
  return `http://${LOOPBACK}:${(server.address() as AddressInfo).port}/?token=${token}`;
}
