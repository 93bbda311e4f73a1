import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DrawnLaunch } from './draw-launch.ts';

const SWARM = new URL('../../dist/api/swarm.js', import.meta.url).href;

/** A file that a script has saved, as it has noted outside its host. */
export interface SavedFile {
  readonly name: string;
  readonly text: string;
}

/**
 * Writes a workload into a project's folder, and returns the arguments that launch it. The script trains until the file
 * `enough` exists, and notes each file that it has saved in `ledger`.
 */
export function writeWorkload(
  workload: DrawnLaunch['workload'],
  { project, enough, ledger, murmur }: Record<'project' | 'enough' | 'ledger' | 'murmur', string>,
): string[] {
  if (workload === 'trainer') {
    const scenario = {
      name: 'lab',
      peers: 2,
      data: { kind: 'table', path: 'rows.csv' },
      backend: 'wasm',
      limits: { samples: 20_000 },
    };
    const rows = Array.from({ length: 200 }, (_, row) => `${row % 7},${row % 11},${(row % 7) + (row % 11) + 0.5}`);
    writeFileSync(join(project, 'rows.csv'), ['x,y,z', ...rows].join('\n'));
    writeFileSync(join(project, 'lab.mjs'), `export default ${JSON.stringify(scenario)};`);
    return ['--murmur', `node ${murmur}`, 'lab.mjs'];
  }
  const script = `
    import fs from 'node:fs';
    import { setTimeout as delay } from 'node:timers/promises';
    import { joinSwarm } from '${SWARM}';

    const w = new Float32Array(16);
    const swarm = await joinSwarm({ tensors: { w } });
    const save = (prefix) => {
      const file = { name: prefix + '-' + swarm.shard + '-' + process.pid, text: String(Math.random()) };
      fs.writeFileSync(file.name, file.text);
      fs.appendFileSync('${ledger}', JSON.stringify(file) + '\\n');
    };
    for (let step = 0; step < 5 || !fs.existsSync('${enough}'); step++) {
      w.set(w.map((value) => value + 0.1 * (1 - value)));
      await swarm.step();
      if (step === 2) ['early', '../above'].forEach(save);
      await delay(100);
    }
    await swarm.finish();
    save('model');`;
  writeFileSync(join(project, 'loop.mjs'), script);
  return ['--copy', '--', 'node', 'loop.mjs'];
}
