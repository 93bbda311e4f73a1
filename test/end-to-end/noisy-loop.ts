const entry = new URL('../../dist/api/swarm.js', import.meta.url).href;

/**
 * Returns a deterministic training script: noisy gradient descent on a quadratic, whose noise more peers reduce. The
 * code `afterStep` can use `swarm`, `fs` and `delay`, and the loop runs while `condition` holds.
 */
export function noisyLoop({ afterStep = '', condition = 'swarm.steps < 100' } = {}): string {
  return `
import fs from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { joinSwarm } from '${entry}';

fs.appendFileSync('pids', process.pid + '\\n');
console.log('arguments', JSON.stringify(process.argv.slice(2)));
const w = new Float32Array(256);
const swarm = await joinSwarm({ tensors: { w } });
let state = 1 + 7919 * swarm.shard + 104729 * Number(process.env.MURMUR_SEED ?? 0);
const noise = () => (state = (state * 48271) % 2147483647) / 2 ** 30 - 1;
const loss = () => w.reduce((sum, value) => sum + (1 - value) ** 2, 0) / w.length;
while (${condition}) {
  for (let i = 0; i < w.length; i++) w[i] += 0.05 * (1 - w[i] + 3 * noise());
  await swarm.step();
  await swarm.log({ loss: loss() });
  ${afterStep}
}
await swarm.finish();
await swarm.log({ loss: loss() });
`;
}
