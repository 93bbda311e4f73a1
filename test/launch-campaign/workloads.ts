import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DrawnLaunch } from './draw-launch.ts';

const SWARM = new URL('../../dist/api/swarm.js', import.meta.url).href;

/** Ethernet, IPv4 and TCP with timestamps. */
const HEADER_BYTES = 66;
export const TRAINER_SAMPLES = 20_000;

/** A file that a script has saved, as it has noted outside its host. */
export interface SavedFile {
  readonly name: string;
  readonly text: string;
}

/**
 * Writes a workload into a project's folder, and returns the arguments that launch it. The script trains until the file
 * `enough` exists. It notes each file that it has saved in `ledger`, and its own count of steps and bytes in `tally`.
 */
export function writeWorkload(
  workload: DrawnLaunch['workload'],
  { project, enough, ledger, tally, murmur }: Record<'project' | 'enough' | 'ledger' | 'tally' | 'murmur', string>,
): string[] {
  if (workload === 'trainer') {
    const scenario = {
      name: 'lab',
      peers: 2,
      data: { kind: 'table', path: 'rows.csv' },
      backend: 'wasm',
      limits: { samples: TRAINER_SAMPLES },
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
    const count = (kind) => {
      const links = fs.readFileSync('/proc/net/dev', 'utf8').split('\\n').filter((line) => /^ *(?!lo:)\\w+:/.test(line));
      const sent = links.map((line) => line.split(':')[1].trim().split(/ +/).slice(8, 10));
      const bytes = sent.reduce((sum, [octets, packets]) => sum + Number(octets) - packets * ${HEADER_BYTES}, 0);
      const entry = { kind, shard: swarm.shard, pid: process.pid, atMs: Date.now(), bytes };
      fs.appendFileSync('${tally}', JSON.stringify(entry) + '\\n');
    };
    count('joined');
    let phase = 'alive';
    setInterval(() => count(phase), 100).unref();
    const save = (prefix) => {
      const file = { name: prefix + '-' + swarm.shard + '-' + process.pid, text: String(Math.random()) };
      fs.writeFileSync(file.name, file.text);
      fs.appendFileSync('${ledger}', JSON.stringify(file) + '\\n');
    };
    for (let step = 0, done = 0; !done; step++) {
      w.set(w.map((value) => value + 0.1 * (1 - value)));
      await swarm.step();
      done = Number(step >= 4 && fs.existsSync('${enough}'));
      count(done ? 'last step' : 'step');
      swarm.log({ done });
      if (step === 2) ['early', '../above'].forEach(save);
      await delay(100);
    }
    phase = 'finishing';
    await swarm.finish();
    save('model');`;
  writeFileSync(join(project, 'loop.mjs'), script);
  return ['--copy', '--target', 'done>=1', '--', 'node', 'loop.mjs'];
}
