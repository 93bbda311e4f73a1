/** `npm run simulate:launch`: the launcher's fault campaign. It needs root on Linux. */
import { program } from 'commander';
import { drawLaunch } from './draw-launch.ts';
import { runFaultyLaunch } from './faulty-launch.ts';

const { first, seeds, jobs, trace } = program
  .option('--first <seed>', 'the first seed', Number, 1)
  .option('--seeds <count>', 'the number of seeds', Number, 200)
  .option('--jobs <count>', 'how many seeds run at once; each mostly waits', Number, 4)
  .option('--trace', 'print the commands and faults of the seeds that pass too', false)
  .parse()
  .opts<{ first: number; seeds: number; jobs: number; trace: boolean }>();

const waiting = Array.from({ length: seeds }, (_, index) => first + index);
let failed = 0;
let completed = 0;

async function work(): Promise<void> {
  for (let seed = waiting.shift(); seed !== undefined; seed = waiting.shift()) {
    const drawn = drawLaunch(seed);
    const startMs = performance.now();
    const outcome = await runFaultyLaunch(drawn);
    const hasFailed = outcome.violations.length > 0;
    if (hasFailed || trace) console.log([JSON.stringify(drawn), ...outcome.trace].join('\n'));
    const verdict = hasFailed ? `FAILED: ${outcome.violations.join('; ')}` : 'passed';
    console.log(`seed ${seed} (${Math.round((performance.now() - startMs) / 1000)} s) ${verdict}`);
    if (hasFailed) failed++;
    if (outcome.hasFigures) completed++;
  }
}

await Promise.all(Array.from({ length: jobs }, work));
console.log(
  `${seeds - failed} passed, ${failed} failed; ${completed} runs reached their end and had their figures checked`,
);
process.exitCode = failed === 0 ? 0 : 1;
