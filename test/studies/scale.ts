import '../../src/support/polyfill.ts';
import { writeFile } from 'node:fs/promises';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { runScaleCell, type ScaleRow } from './scale-cell.ts';
import { scaleDrawings, scalePage } from './scale-page.ts';

/**
 * Measures egress, staleness, accuracy and simulation cost as a swarm grows. Rewrites scale.md and its plots after each
 * size, so that an interrupted study keeps its results. Requires `npm run build`.
 *
 * Usage: npm run study:scale -- [--peers 4,16,64,256,1024] [--rounds 200] [--out FOLDER]
 */
const { values } = parseArgs({
  options: {
    peers: { type: 'string', default: '4,16,64,256,1024' },
    rounds: { type: 'string', default: '200' },
    out: { type: 'string', default: '.' },
  },
});
const command = ['npm run study:scale', ...process.argv.slice(2)].join(' ').replace(' --', ' -- --');
const machine = `Node ${process.versions.node}, ${cpus().length} cores`;
const rows: ScaleRow[] = [];
for (const peers of values.peers.split(',').map(Number)) {
  const row = await runScaleCell(peers, Number(values.rounds));
  console.error(JSON.stringify(row));
  rows.push(row);
  for (const [file, drawing] of scaleDrawings(rows)) await writeFile(join(values.out, file), drawing);
  await writeFile(join(values.out, 'scale.md'), scalePage(rows, command, machine));
}
