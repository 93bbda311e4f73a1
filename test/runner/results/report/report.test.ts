import { parseHTML } from 'linkedom';
import { describe, expect, test } from 'vitest';
import { peerColors } from '../../../../runner/results/report/colors.ts';
import { renderReport } from '../../../../runner/results/report/report.ts';
import { trainerWorkload } from '../../../../trainer/results/trainer-workload.ts';
import { sampleRun } from './sample-run.ts';

const parsed = (html: string) => parseHTML(html).document;
const emptyCharts = (html: string) => /Nothing was measured for: (.*)\.<\/p>/.exec(html)![1]!.split('; ');

describe('the report', () => {
  test('has plots with one line per peer and the target, a peer table, and the summary', async () => {
    const document = parsed(await renderReport(await sampleRun()));
    const drawn = (where: string) => [...document.querySelectorAll(`${where} svg.chart`)];
    const lines = drawn('.wide-only').map((chart) => [
      chart.getAttribute('aria-label'),
      chart.querySelectorAll('g[aria-label="line"] path').length,
      /target 95.00 %/.test(chart.textContent!),
    ]);
    expect(lines).toEqual([
      ['Accuracy vs. time', 5, true],
      ['Accuracy vs. bytes sent', 5, true],
      ['Accuracy vs. samples', 5, true],
      ['Bytes sent over time', 5, false],
      ['Traffic by category over time', 0, false],
      ['Traffic by category and peer', 0, false],
      ['Update staleness over time', 10, false],
      ['Throughput over time', 5, false],
      ['Resident memory over time', 4, false],
      ['Network thread memory over time', 12, false],
    ]);
    const titles = (charts: ReturnType<typeof drawn>) => charts.map((chart) => chart.getAttribute('aria-label'));
    expect(titles(drawn('.narrow-only'))).toEqual(titles(drawn('.wide-only')));
    const [data, work, peers] = [...document.querySelectorAll('tbody')].map((body) => [...body.querySelectorAll('tr')]);
    expect(data!.map((row) => row.children[1]!.textContent)).toEqual(Array(4).fill('2,000'));
    expect(work!.map((row) => row.children[1]!.textContent)).toEqual(Array(4).fill('25.00 %'));
    expect(peers!.length).toBe(4);
    expect(document.querySelector('h1')!.textContent).toContain('reached its target in 21.6 s');
    expect(document.querySelector('.results + dl')!.textContent).toContain('equal on all peers');
  });

  test('plots the loss and never mentions accuracy if the target is a loss', async () => {
    const run = await sampleRun(4, { metric: 'loss', value: 1.88 });
    const document = parsed(await renderReport(run));
    const [first] = document.querySelectorAll('.wide-only svg.chart');
    expect(first!.getAttribute('aria-label')).toBe('Loss vs. time');
    expect(first!.textContent).toContain('target 1.88');
    const ticks = [...first!.querySelectorAll('g[aria-label="y-axis tick label"] text')].map((tick) =>
      Number(tick.textContent),
    );
    // The curves begin above 12 and end at 1.8.
    expect(Math.max(...ticks)).toBeLessThanOrEqual(4);
    expect(Math.max(...ticks)).toBeGreaterThan(3);
    expect([...document.querySelectorAll('th')].map((cell) => cell.textContent)).toContain('loss');
    expect(document.querySelector('dl')!.textContent).toContain('final loss1.79time to target21.6 s to loss 1.88');
    expect(document.body.textContent).not.toMatch(/accuracy|latent/i);
  });

  test("plots the controllers' settings only if they have changed any", async () => {
    const run = await sampleRun();
    for (const [index, peer] of run.metrics.peers.entries()) {
      for (const seconds of [2, 9]) {
        const atMs = run.startedAtMs + 1000 * seconds;
        const sent = { allowedBytesPerSecond: 1, sentBytesPerSecond: 1, ageSeconds: 1, residueShare: 0.5 };
        const setting = { localSteps: 4, partitions: 4, density: 0.01 * (index + 1) };
        run.metrics.add(index, { type: 'tuned', peer: peer.name!, atMs, reason: 'egress', ...setting, ...sent });
      }
    }
    const linesOf = async (shown: typeof run) =>
      parsed(await renderReport(shown)).querySelectorAll(
        '.wide-only svg.chart[aria-label^="Adaptive compression"] g[aria-label="line"] path',
      ).length;
    expect(await linesOf(run)).toBe(4);
    expect(await linesOf(await sampleRun())).toBe(0);
  });

  test('has no scripts or external resources', async () => {
    const html = await renderReport(await sampleRun());
    expect(html).not.toMatch(/https?:|\/\/[a-z]|@import|url\((?!#)/i);
    expect(html).not.toMatch(/<(script|link|img|iframe)|\ssrc=/i);
  });

  test('escapes untrusted text', async () => {
    const run = await sampleRun();
    const evil = `<script>alert("1")</script>&'`;
    for (const peer of run.metrics.peers) peer.name = evil;
    const model = { name: evil, topology: {} };
    const peers = run.summary.peers.map((peer) => ({ ...peer, peer: evil }));
    const html = await renderReport({
      ...run,
      workload: trainerWorkload({ ...run.manifest, name: evil, model, data: { ...run.manifest.data, path: evil } }),
      summary: { ...run.summary, scenario: evil, backend: evil, peers },
    });
    expect(html).not.toContain('<script');
    expect(parsed(html).querySelector('h1')!.textContent).toContain(evil);
  });

  test('says so if nothing was measured', async () => {
    const run = await sampleRun();
    for (const peer of run.metrics.peers) peer.evaluations.points.length = peer.history.points.length = 0;
    const peers = run.summary.peers.map((peer) => ({ ...peer, sentByKind: null }));
    const summary = { ...run.summary, peers, converged: false, timeToTargetSeconds: null };
    const html = await renderReport({ ...run, summary });
    expect(html).not.toContain('class="chart');
    expect(emptyCharts(html)).toHaveLength(9);
    expect(html).toContain('missed its target');
  });

  test('shows the total of each traffic category', async () => {
    const text = parsed(await renderReport(await sampleRun())).body.textContent!;
    expect(text).toContain('update payloads 1.44 MB, 64.3 %');
    expect(text).toContain('update headers 160 kB, 7.1 %');
    expect(text).toContain('encryption and multiplexing 400 kB, 17.9 %');
    expect(text).not.toContain('snapshots');
  });

  test('renders the other plots if peers reported no footprint', async () => {
    const run = await sampleRun();
    for (const { history } of run.metrics.peers) {
      history.points.splice(
        0,
        history.points.length,
        ...history.points.map((point) => ({ ...point, footprint: null })),
      );
    }
    const peers = run.summary.peers.map((peer) => ({ ...peer, sentByKind: null }));
    const html = await renderReport({ ...run, summary: { ...run.summary, peers } });
    expect(emptyCharts(html)).toHaveLength(4);
  });

  test('gives every peer its own color', async () => {
    expect(new Set(peerColors(40)).size).toBe(40);
    const legends = parsed(await renderReport(await sampleRun(12))).querySelectorAll('figure .legend');
    expect(legends[0]!.querySelectorAll('li')).toHaveLength(12 + 1);
  });

  test('shows the median and range for a large swarm', async () => {
    const document = parsed(await renderReport(await sampleRun(64)));
    const paths = [...document.querySelectorAll('.wide-only svg.chart')].map(
      (chart) => chart.querySelectorAll('g[aria-label="line"] path').length,
    );
    expect(paths).toEqual([4, 4, 4, 4, 0, 0, 8, 4, 3, 9]);
    const rows = [...document.querySelectorAll('body > div tbody tr')].map((row) => row.firstChild!.textContent);
    expect(rows).toEqual(['64 peers', 'median', 'min', 'max']);
    expect(document.querySelectorAll('tbody')[2]!.textContent).toContain('97.10 %');
  });
});
