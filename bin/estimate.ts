import { Command } from 'commander';
import { describeEstimate, SIDECAR_TOO_SLOW_MESSAGE, TOO_SLOW_MESSAGE } from '../peer/planner/estimate.ts';
import { estimateLoop } from '../runner/sidecar/estimate-loop.ts';
import { formatBytes } from '../src/support/format.ts';
import { parseParameters, parseStepTime, parseSwarmPeers, parseUplink } from './flags.ts';
import { printNotice } from './output.ts';

interface EstimateFlags {
  parameters: number;
  step: number;
  uplink: number;
  peers: number;
}

export const estimateCommand = new Command('estimate')
  .description('estimate the speed-up of your own training loop in a swarm with a given uplink')
  .requiredOption('--parameters <n>', 'number of trainable parameters, such as 124M or 1.5B', parseParameters)
  .requiredOption('--step <time>', 'time of one optimizer step, such as 300ms or 2s', parseStepTime)
  .requiredOption('--uplink <speed>', "each peer's upload speed, such as 20mbit", parseUplink)
  .option('--peers <n>', 'number of peers', parseSwarmPeers, 4)
  .action(({ parameters, step, uplink, peers }: EstimateFlags) => {
    const estimate = estimateLoop({ parameters, stepMs: step, uplinkBytesPerSecond: uplink, peers });
    const { bits, plan, speedUp } = describeEstimate(estimate);
    process.stdout.write(`upload       ${bits}, for all receivers together
plan         ${plan}
sidecar      busy for ${Math.round(100 * estimate.busyShare)}% of the time on one slow core, beside a loop on a GPU
host memory  ${formatBytes(estimate.memoryBytes)} per peer, beside the loop
speed-up     ${speedUp}

The speed-up is how many times fewer steps each peer needs than one machine with all the data. The range was measured
with four peers, seven small models and mixed data. Yours may differ, and is far lower if each peer has its own classes.
`);
    if (estimate.isTooSlow) printNotice(TOO_SLOW_MESSAGE);
    if (estimate.plan.isSidecarBound) printNotice(`on such a core, ${SIDECAR_TOO_SLOW_MESSAGE}`);
  });
