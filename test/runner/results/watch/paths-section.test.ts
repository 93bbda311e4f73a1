import { expect, test } from 'vitest';
import type { PeerMetrics } from '../../../../runner/events/run-metrics.ts';
import { pathsSection } from '../../../../runner/results/watch/live-page.ts';

const peer = (index: number, paths?: object) =>
  ({ index, name: `name-${index}`, progress: { paths }, report: null, exit: null }) as unknown as PeerMetrics;
const cellsOf = (html: string) => [...html.matchAll(/<td>([^<]*)<\/td>/g)].map(([, text]) => text);

test('the live page shows how each pair is connected, and what to do about it', () => {
  const html = pathsSection([
    peer(0, { 'name-1': 'direct', 'name-2': 'relayed' }),
    peer(1, { 'name-0': 'direct', 'name-2': null }),
  ]);
  expect(cellsOf(html)).toEqual(['peer 0', '', 'direct', 'relayed', 'peer 1', 'direct', '', 'not connected']);
  expect(html).toContain('forward a port');
  expect(html).toContain('start murmur relay');
});

test('a swarm that is connected directly gets no advice, and logs without paths get no section', () => {
  expect(pathsSection([peer(0, { 'name-1': 'direct' })])).not.toContain('<p>');
  expect(pathsSection([peer(0)])).toBe('');
});
