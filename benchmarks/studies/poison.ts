import { parseArgs } from 'node:util';
import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { findDataset } from '../local-datasets.ts';
import { type Attack, attacks, runPoisoned } from './poisoned-swarm.ts';

/**
 * Measures how much two malicious peers out of seven damage the model, with and without `exchange.untrusted`.
 *
 * Usage: npm run study:poison -- --data FOLDER [--seed N]
 */
const { values } = parseArgs({
  options: { data: { type: 'string', default: findDataset('mnist') }, seed: { type: 'string', default: '0' } },
});
const swarm = {
  peers: 7,
  seed: Number(values.seed),
  samples: 7 * 2000 * 32,
  backend: null,
  topology: 'direct',
  data: { kind: 'mnist', path: values.data ?? null },
} as const;
const percent = (share: number) => `${(100 * share).toFixed(2)} %`;
const show = async (poisoners: number, attack: Attack, since: number) => {
  const outcomes = [];
  for (const untrusted of [false, true]) {
    const outcome = await runPoisoned({ ...swarm, poisoners, attack, since, untrusted }, dataCacheFolder()).catch(
      () => null,
    );
    const expelled = outcome?.expelled.length ? ` (${outcome.expelled.join(', ')} expelled)` : '';
    outcomes.push(outcome === null ? 'diverged' : percent(outcome.accuracy) + expelled);
  }
  const label = poisoners === 0 ? '' : `${attack}, from ${percent(since)} on `;
  console.log(`${poisoners} of 7 ${label}| trusted ${outcomes.join(' | untrusted ')}`);
};
await show(0, 'turned round', 0);
for (const attack of Object.keys(attacks) as Attack[]) await show(2, attack, 0);
await show(2, 'turned round', 0.4);
